package explain

import (
	"path"
	"slices"
	"strings"

	gavelv1 "gavel/api/gavel/v1"
)

// outsideRunfiles maps an input's path in a runfiles tree to the name that the user knows, and to the paths at which an
// action may have produced the file. Bazel gives a program its data as
// bazel-out/CONFIG/bin/PROGRAM.runfiles/REPOSITORY/NAME. Other paths are returned unchanged.
func outsideRunfiles(input string) (name string, places []string) {
	program, rest, _ := strings.Cut(input, ".runfiles/")
	repository, name, _ := strings.Cut(rest, "/")
	config, _, inBin := strings.Cut(program, "/bin/")
	if name == "" || !inBin {
		return input, []string{input}
	}
	return name, []string{path.Join(config, "bin", name), path.Join(config, "bin/external", repository, name)}
}

// writesTestReport reports whether a is the action with which Bazel generates test.xml for a test that wrote none. That
// action depends on the test's log, duration and exit status, so it runs again whenever the test does.
func (a *Action) writesTestReport() bool {
	return len(a.argv) > 0 && path.Base(a.argv[0]) == "generate-xml.sh"
}

// testOf returns the test action to which the report action n belongs: the first action with the same target, mnemonic
// and output directory. It returns nil if that is n itself.
func (t *tracer) testOf(n *gavelv1.InvocationNote) *gavelv1.InvocationNote {
	place := func(n *gavelv1.InvocationNote) identity {
		return identity{target: n.Target, mnemonic: n.Mnemonic, output: path.Dir(n.Output)}
	}
	if t.tests == nil {
		t.tests = map[identity]*gavelv1.InvocationNote{}
		for _, each := range slices.Backward(t.Run.Actions) {
			t.tests[place(each)] = each
		}
	}
	if test := t.tests[place(n)]; test != n {
		return test
	}
	return nil
}
