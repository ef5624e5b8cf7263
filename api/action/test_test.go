package action

import (
	"fmt"
	"strings"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/proto"

	"gavel/cas"
	"gavel/verify/attest"
)

func TestTestsAreKnownByTheirAction(t *testing.T) {
	const bazel, pants = "TEST_SRCDIR=r TEST_TMPDIR=t XML_OUTPUT_FILE=testlogs/a/test.xml", "PANTS_CACHE_KEY_EXECUTION_STRATEGY=remote"
	for _, c := range []struct {
		name, env, argv, outputs string
		test                     bool
	}{
		{"Bazel", bazel, "test-setup.sh a", "testlogs/a/test.outputs testlogs/a/test.xml", true},
		{"a genrule that inherits a test's variables", bazel, "bash -c x", "bin/a.o", false},
		{"a genrule that writes test.xml", "", "bash -c x", "bin/test.xml", false},
		{"Please", "TEST_DIR=. RESULTS_FILE=test.results", "bash -c x", "test.results", true},
		{"a build of Please", "TMP_DIR=. OUT=a", "bash -c x", "a", false},
		{"Pants", pants, "./pytest_runner.pex_pex_shim.sh --junit-xml=a.xml", "a.xml", true},
		{"Pants, which builds the runner", pants, "./pex --output-file pytest_runner.pex", "pytest_runner.pex", false},
		{"a program with the name of a runner", "", "./test_runner", "a", false},
		{"Justbuild", "", "./runner", "result stderr stdout time-start time-stop", true},
		{"an output with the name result", "", "./runner", "result", false},
	} {
		a := &Action{Argv: strings.Fields(c.argv), Outputs: strings.Fields(c.outputs)}
		for v := range strings.FieldsSeq(c.env) {
			name, value, _ := strings.Cut(v, "=")
			a.Env = append(a.Env, attest.EnvVar{Name: name, Value: value})
		}
		if a.runsTest() != c.test {
			t.Errorf("%s: a test is %v", c.name, !c.test)
		}
	}
}

func TestAnImageGivesVariablesAndMakesNoTest(t *testing.T) {
	command, _ := proto.Marshal(&repb.Command{Arguments: []string{"cc"}, EnvironmentVariables: []*repb.Command_EnvironmentVariable{{Name: "LANG", Value: "own"}}})
	raw, _ := proto.Marshal(&repb.Action{InputRootDigest: cas.Empty.Proto()})
	a, err := Foreign(raw, command, func(*repb.Platform) (Place, error) {
		env := []attest.EnvVar{{Name: "TEST_DIR", Value: "d"}, {Name: "RESULTS_FILE", Value: "f"}, {Name: "LANG", Value: "image"}}
		return Place{Root: "sha256:" + cas.Empty.Hash, Env: env, TimeoutMillis: 1, MaxTimeoutMillis: 1}, nil
	})
	if err != nil || a.Test || fmt.Sprint(a.Env) != "[{LANG own} {LC_ALL } {RESULTS_FILE f} {TEST_DIR d}]" {
		t.Errorf("%+v, %v", a, err)
	}
}
