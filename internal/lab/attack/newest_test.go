//go:build linux

package attack

import (
	"errors"
	"slices"
	"testing"

	"gavel/internal/testkit/longtest"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// A search must find no new way to break a bound under the newest rules, and no gain that was a loss under
// rules 14. The search is always the same, and takes minutes of processor time for each lane. What another one finds by chance is for make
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
		now := searchOn(t, r.Farm)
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
			old := profitUnderRules14(t, lane, f)
			if old < 0 && lane == build.LaneSpot && slices.Contains(weaknessesOfTime, name) {
				old = profitUnderRules14(t, build.LaneRate, f)
			}
			if old < 0 {
				t.Errorf("%q gains %v in %d plays, and %v under rules 14", f.Strategy, f.Tally.Profit.Total, f.Tally.Plays, old)
			}
		}
	})
	if err != nil {
		t.Fatal(err)
	}
}

// weaknessesOfTime are those that a spot pool has taken over from the rate pool, together with its pay for time.
var weaknessesOfTime = []string{"sleeping in first builds", "false times", "stretched times", "too short a declaration", "results that can be guessed"}

// profitUnderRules14 returns what a find gains in a lane of rules 14, or 0 if that lane does not have its scene.
func profitUnderRules14(t *testing.T, lane build.Lane, f Find) escrow.Credits {
	t.Helper()
	old, err := searchOn(t, Farm{lane, 13, 3, build.RulesPaid}).Measure(f.Strategy, f.Tally.Plays)
	if err != nil && !errors.Is(err, ErrStrategy) {
		t.Fatal(err)
	}
	return old.Profit.Total
}
