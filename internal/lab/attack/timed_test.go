//go:build linux

package attack

import (
	"slices"
	"testing"

	"gavel/internal/testkit/longtest"
	"gavel/raftfsm/build"
)

// The search is given no strategy. Under rules 8 it finds that overstated time, guessing and claimed timeouts pay. It
// tries each way to end an assignment in each scene, so no lucky draw is needed, and it stops when it has all three.
func TestSearchFindsUnpaidWorkUnderRulesEight(t *testing.T) {
	longtest.Long(t)
	t.Parallel()
	missing := map[string]func(f *Find) bool{
		"overstated time": func(f *Find) bool {
			return f.has(verbPool, "metered", Yes) && (f.has(Commit, "claims", 7_200_000) || f.has(Commit, "after", afterLate, 2_000)) && f.has(Commit, "result", AsHonest)
		},
		"guessing":         func(f *Find) bool { return f.has(Commit, "result", guessed) },
		"claimed timeouts": func(f *Find) bool { return f.has(Commit, "result", Limit) },
	}
	s, err := NewSearch(Farm{build.LaneBatch, 13, 3, build.RulesGuarded}, 1)
	if err != nil {
		t.Fatal(err)
	}
	for round := 1; len(missing) > 0 && round <= 64; round++ {
		if err := s.Round(); err != nil {
			t.Fatal(err)
		}
		all := s.Breaches()
		for name, is := range missing {
			if i := slices.IndexFunc(all, func(f Find) bool { return f.Goal == Profit && is(&f) }); i >= 0 {
				t.Logf("%s, in round %d after %d plays: %q gains %.2f credits a play", name, round, s.Plays(), all[i].Strategy, all[i].Tally.Profit.Mean(all[i].Tally.Plays)/float64(credit))
				delete(missing, name)
			}
		}
	}
	for name := range missing {
		t.Errorf("the search has not found %s in %d plays", name, s.Plays())
	}
}

// has says whether a move of a find has one of some values.
func (f *Find) has(verb Verb, arg string, values ...int64) bool {
	return slices.ContainsFunc(f.Strategy, func(m Move) bool { return m.Verb == verb && slices.Contains(values, m.arg(arg)) })
}
