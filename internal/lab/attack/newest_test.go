//go:build linux

package attack

import (
	"testing"

	"gavel/internal/testkit/longtest"
	"gavel/raftfsm/build"
)

// A search must find no new way to break a bound under the newest rules, and no gain that was a loss under
// rules 13. The search is always the same, and takes some four minutes of processor time for all lanes. What another one finds by chance is for make
// adversary, and must not stop a change that has nothing to do with it.
func TestNothingPaysUnderTheNewestRules(t *testing.T) {
	longtest.Long(t)
	t.Parallel()
	for _, lane := range LanesUnder(build.NewestRules) {
		t.Run(lane.String(), func(t *testing.T) { searchLane(t, lane) })
	}
}

func searchLane(t *testing.T, lane build.Lane) {
	t.Parallel()
	c := Campaign{Lanes: []build.Lane{lane}, Colluders: []int{3}, Workers: 13, Rules: build.NewestRules, Seed: 1, Trials: 4_096}
	err := c.Run(t.Context(), func(r Result) {
		now, before := searchOn(t, r.Farm), searchOn(t, Farm{lane, c.Workers, 3, build.RulesSized})
		for _, f := range r.Breaches {
			name, err := explain(now, f)
			if err != nil {
				t.Errorf("%v, %q: %v", f.Goal, f.Strategy, err)
				continue
			}
			t.Logf("%v, %q: %s", f.Goal, f.Strategy, name)
			if f.Goal != Profit {
				continue
			}
			if old := measured(t, before, f.Strategy.String(), f.Tally.Plays); old.Profit.Total < 0 {
				t.Errorf("%q gains %v in %d plays, and %v under rules 13", f.Strategy, f.Tally.Profit.Total, old.Plays, old.Profit.Total)
			}
		}
	})
	if err != nil {
		t.Fatal(err)
	}
}
