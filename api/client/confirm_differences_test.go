package client

import (
	"fmt"
	"strings"
	"testing"

	"gavel/api/action"
	"gavel/verify/compareresults"
)

func TestOnlyTheOutputsThatDifferAreNamed(t *testing.T) {
	a := &action.Action{Outputs: []string{"bin/include", "bin/lib.a", "bin/lib.a.log"}}
	for _, c := range []struct {
		row         int
		paths, want string
	}{
		{wholeBuild, "bin/lib.a.log", "[bin/lib.a.log] [bin/include bin/lib.a]"},
		{wholeBuild, "bin/include/sub/a.h,bin/lib.a.log", "[bin/include bin/lib.a.log] [bin/lib.a]"},
		{wholeBuild, ",bin/lib.a.log", "[] []"}, // the exit statuses differ
		{1, "outputs/0000/bin/lib.a,outputs/0001/bin/lib.a.log", "[bin/lib.a.log] [bin/include bin/lib.a]"},
		{1, "outputs/0000/bin/lib.a", "[] []"},
		{1, action.EndsFile + ",outputs/0001/bin/lib.a.log", "[] []"},
	} {
		var differences []compareresults.Difference
		for name := range strings.SplitSeq(c.paths, ",") {
			differences = append(differences, compareresults.Difference{Path: name})
		}
		var x Unconfirmed
		x.setDifferences(numberedAction{a, c.row}, differences)
		if got := fmt.Sprint(x.Differing, x.Matching); got != c.want {
			t.Errorf("row %d with %q gives %s, want %s", c.row, c.paths, got, c.want)
		}
	}
}
