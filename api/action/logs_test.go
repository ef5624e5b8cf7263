package action

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"

	"gavel/cas"
	"gavel/raftfsm/build"
)

func withLogs(t *testing.T, c *repb.Command, patterns ...string) (*Action, error) {
	c.Arguments = []string{"make"}
	return Foreign(encoded(t, &repb.Action{InputRootDigest: cas.Empty.Proto()}), encoded(t, c), func(*repb.Platform) (Place, error) {
		return Place{Root: build.PlatformHost, TimeoutMillis: 1, MaxTimeoutMillis: 1, Logs: patterns}, nil
	})
}

func TestAPatternMatchesTheEndOfAnOutput(t *testing.T) {
	outputs := []string{"bin/z/lib/libz.a", "bin/z_foreign_cc/CMake.log", "bin/z_foreign_cc/MyCMake.log", "top.log"}
	for patterns, want := range map[string][]string{
		"CMake.log":          outputs[1:2],
		"*.log":              outputs[1:],
		"*_foreign_cc/*":     outputs[1:3],
		"CMake.log top.log":  {outputs[1], outputs[3]},
		"z_foreign_cc bin/*": nil,
		"a/b/c/d/top.log":    nil,
	} {
		for _, dir := range []string{"", "main"} {
			a, err := withLogs(t, &repb.Command{OutputPaths: outputs, WorkingDirectory: dir}, strings.Fields(patterns)...)
			if err != nil || !slices.Equal(a.Reports, want) || len(a.Declared()) != len(outputs) {
				t.Errorf("%s in %q gives %+v, want the logs %q: %v", patterns, dir, a, want, err)
			}
		}
	}
}

// A target's exec_properties reach all its actions.
func TestAnActionWithoutALogStaysAsItIs(t *testing.T) {
	env := []*repb.Command_EnvironmentVariable{{Name: "TEST_SRCDIR", Value: "a"}, {Name: "TEST_TMPDIR", Value: "b"}}
	for _, c := range []*repb.Command{
		{OutputPaths: []string{"a.o"}, WorkingDirectory: "main"},
		{OutputPaths: []string{"test.log", "test.xml"}, EnvironmentVariables: env},
	} {
		plain, err := withLogs(t, c)
		declared, failed := withLogs(t, c, "*.log")
		if err != nil || failed != nil || plain.Digest != declared.Digest {
			t.Errorf("%+v (%v) becomes %+v (%v)", plain, err, declared, failed)
		}
	}
}

func TestLogsThatCannotBeDeclared(t *testing.T) {
	var many []string
	for i := range MaxReports + 1 {
		many = append(many, fmt.Sprint(i, ".log"))
	}
	for says, c := range map[string]*repb.Command{
		"narrower pattern":            {OutputPaths: many},
		"overlap":                     {OutputPaths: []string{"dir", "dir/a.log"}},
		"below the working directory": {OutputPaths: []string{"../a", "a.log"}, WorkingDirectory: "main"},
	} {
		if _, err := withLogs(t, c, "*.log"); !errors.Is(err, ErrMalformed) || !strings.Contains(err.Error(), says) {
			t.Errorf("the error is %v, want one with %q", err, says)
		}
	}
}
