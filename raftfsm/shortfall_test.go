package raftfsm

import (
	"testing"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// A builder claims a timeout, and one more validator makes up for it. Under rules 6 the requester
// of a cheap build paid for that, and lost more than the builder.
func TestClaimedTimeoutCostsTheRequesterNothing(t *testing.T) {
	for _, c := range []struct {
		rules                     build.Rules
		price, requester, builder escrow.Credits // the last two lose this
	}{
		{build.RulesSecured, credit / 4, 3 * credit / 4, 0},
		{build.NewestRules, credit / 4, 0, 3 * credit / 4},
		{build.NewestRules, credit, 0, 0},
	} {
		f, before := spotUnder(t, c.rules)
		builder := build.AccountID(f.workers[0])
		had := f.balance(builder)
		id := f.submit(0, f.terms(build.LaneSpot))
		f.auctioned(id, c.price/2, c.price)
		f.run(id, func(w int, a *build.Attempt) (string, build.Status) {
			if w == 0 {
				return "", build.StatusTimeout
			}
			return honest(w, a)
		})
		f.deliver(id)
		ordinary := c.price + 2*credit + credit/10
		if more, lost := f.left(0, before)-ordinary, had-f.balance(builder); more != c.requester || lost != c.builder {
			t.Errorf("%+v: the requester lost %v and the builder %v", c, more, lost)
		}
	}
}
