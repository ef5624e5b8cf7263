package explain

import (
	"testing"

	gavelv1 "gavel/api/gavel/v1"
)

func TestAnExampleIsNamedByItsMainOutput(t *testing.T) {
	for want, a := range map[string]*gavelv1.ExplainedAction{
		"//:a (b.pic.o)":  {Target: "//:a", Output: "bazel-out/k8/bin/_objs/a/b.pic.d"},
		"//:a (a_test)":   {Target: "//:a", Output: "bazel-out/k8/testlogs/a_test/test.exited_prematurely"},
		"//:a":            {Target: "//:a"},
		"out/library.tar": {Output: "out/library.tar"},
		"an action":       {},
	} {
		if got := Example(a); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
