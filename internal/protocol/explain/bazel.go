package explain

import (
	"path"
	"slices"
	"strings"

	gavelv1 "gavel/api/gavel/v1"
)

// outsideRunfiles returns an input's name as its user knows it, and the paths at which an action may have made it.
// Bazel gives a program its data as bazel-out/CONFIG/bin/PROGRAM.runfiles/REPOSITORY/NAME.
func outsideRunfiles(input string) (name string, places []string) {
	program, rest, _ := strings.Cut(input, ".runfiles/")
	repository, name, _ := strings.Cut(rest, "/")
	config, _, inBin := strings.Cut(program, "/bin/")
	if name == "" || !inBin {
		return input, []string{input}
	}
	return name, []string{path.Join(config, "bin", name), path.Join(config, "bin/external", repository, name)}
}

// writesTestReport reports whether an action is the second part of a test that has written no test.xml. It gets the
// test's log, duration and exit status, so it runs again whenever the test does.
func (a *Action) writesTestReport() bool {
	return len(a.argv) > 0 && path.Base(a.argv[0]) == "generate-xml.sh"
}

// testOf returns the first action of a target whose output lies beside that of n, or nil if that is n.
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
