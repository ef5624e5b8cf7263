package scenarios

import (
	"math"
	"testing"

	"gavel/raftfsm/build"
)

// A coordinator joined with the default retention and swept the bucket of a farm that kept everything.
func TestRetentionOutlastsTheCoordinatorThatSetIt(t *testing.T) {
	const day, forever = 24 * 3_600_000, math.MaxInt64
	f, _ := changing(t)
	says := func(n int, set, kept int64) build.Command {
		sender := key("coordinator", n)
		if n == 3 {
			sender = key("newcomer", n)
		}
		return f.command(sender, build.TypeRetain, &build.Retain{Keys: build.Periods{set}, Kept: build.Periods{kept}})
	}
	then := func(what string, m build.Command, want int64) {
		t.Helper()
		f.must(m)
		if f.state().Retention().InForce != (build.Periods{want}) {
			t.Fatalf("%s: the retention is %v, want %d", what, f.state().Retention().InForce, want)
		}
		f.restored()
	}
	then("a founder without a key", says(1, 0, 30*day), 30*day)
	then("a shorter first key", says(2, day, day), 30*day)
	then("a longer key", says(0, forever, forever), forever)
	shorter := says(2, 2*day, 0)
	then("another asks for longer", shorter, forever)
	f.add(3, "newcomer")
	then("a join", says(3, 5*day, 0), forever)
	f.must(f.removal(build.AccountID(key("coordinator", 0))))
	f.duties()
	then("the founder is gone", says(3, 5*day, 0), forever)
	f.refused(build.CodeNotAllowed, says(0, day, 0))
	then("a key is deleted", says(3, 0, 0), forever)
	then("a key is changed", says(1, 3*day, forever), 3*day)
	then("a longer key again", says(2, 9*day, 0), 9*day)
	then("a replay", shorter, 9*day)

	f.refused(build.CodeMalformed, says(1, 1, 0))
	f.refused(build.CodeMalformed, says(1, -1, 0))
	f.refused(build.CodeNotAllowed, f.command(f.admin, build.TypeRetain, &build.Retain{}))
	if _, _, hashed := f.probe().Hashed(); !hashed {
		t.Error("the retention is not in the state hash")
	}
}
