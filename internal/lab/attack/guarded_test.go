package attack

import (
	"testing"

	"gavel/raftfsm/build"
)

// The search found each of these strategies under rules 7. They break no bound under the newest rules.
func TestFindsUnderRulesSevenAreClosed(t *testing.T) {
	for _, c := range []struct {
		lane      build.Lane
		colluders int
		goal      Goal
		text      string
	}{
		{build.LaneSpot, 3, Profit, "market builds=3; bid price=9; submit at=850 risk=100 times=10; cancel at=1610"},
		{build.LaneSpot, 1, Profit, "submit at=850 price=100"},
		{build.LaneSpot, 3, HurtRequesters, "accept at=5000"},
		{build.LaneSpot, 1, HurtRequesters, "market validators=3; commit result=random"},
		{build.LaneSpot, 1, HurtRequesters, "reveal bids=no; reveal at=31200"},
		{build.LaneSpot, 1, HurtRequesters, "market builds=3 sampled=yes; upload outputs=no"},
		{build.LaneBatch, 3, HurtRequesters, "market builds=3; bid price=9; terms sleeps=60000; submit at=100 times=2"},
	} {
		for rules, breaks := range map[build.Rules]bool{build.RulesOperated: true, build.NewestRules: false} {
			got := measured(t, searchOn(t, Farm{c.lane, 13, c.colluders, rules}), c.text, 3)
			if excess, _ := got.Excess(c.goal); excess > 0 != breaks {
				t.Errorf("rules %d, %q: the bound of %v is exceeded by %.2f credits", rules, c.text, c.goal, excess/float64(credit))
			}
		}
	}
}
