package scenarios

import (
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// A leased worker could take no work for nearly a whole period, take it again just before the end,
// and be paid for the period.
func TestWhoRestsInALeaseIsNotPaid(t *testing.T) {
	host := []string{"host"}
	type command struct {
		kind    build.Type
		payload wire.Record
	}
	for name, c := range map[string]struct {
		rules  build.Rules
		sends  command // as the period begins
		undoes command // just before it ends
		paid   bool
	}{
		"drains":                  {build.NewestRules, command{build.TypeUpdate, &build.Update{Platforms: host, Draining: true}}, command{build.TypeUpdate, &build.Update{Platforms: host}}, false},
		"drains, before rules 6":  {build.RulesSecured - 1, command{build.TypeUpdate, &build.Update{Platforms: host, Draining: true}}, command{build.TypeUpdate, &build.Update{Platforms: host}}, true},
		"offers another platform": {build.NewestRules, command{build.TypeUpdate, &build.Update{Platforms: []string{"other"}}}, command{build.TypeUpdate, &build.Update{Platforms: host}}, false},
		"asks a higher fee":       {build.NewestRules, command{build.TypeUpdate, &build.Update{Platforms: host, MinFee: 100 * credit}}, command{build.TypeUpdate, &build.Update{Platforms: host}}, false},
		"lowers its limit":        {build.NewestRules, command{build.TypeLimit, &build.Limit{Most: 1}}, command{build.TypeLimit, &build.Limit{}}, false},
		"withdraws stake":         {build.NewestRules, command{build.TypeStake, &build.Stake{Amount: -900 * credit}}, command{build.TypeStake, &build.Stake{Amount: credit}}, false},
		"offers more":             {build.NewestRules, command{build.TypeUpdate, &build.Update{Platforms: []string{"host", "other"}}}, command{build.TypeStake, &build.Stake{Amount: credit}}, true},
		"says the same again":     {build.NewestRules, command{build.TypeUpdate, &build.Update{Platforms: host}}, command{build.TypeLimit, &build.Limit{}}, true},
	} {
		t.Run(name, func(t *testing.T) {
			f := leaseFarmUnder(t, c.rules, 6, 9)
			w := f.buyLease(0, 1, 2*credit)
			had := f.account(f.requesters[0])
			f.must(f.command(f.workers[w], c.sends.kind, c.sends.payload))
			f.tick(59_000)
			f.must(f.command(f.workers[w], c.undoes.kind, c.undoes.payload))
			f.tick(2_000)
			has := f.account(f.requesters[0])
			back := escrow.Credits(2 * credit)
			if c.paid {
				back = 0
			}
			if had.Held != 2*credit || has.Held != 0 || has.Available-had.Available != back {
				t.Errorf("after the period the holder got %v back, want %v; %v of %v are held", has.Available-had.Available, back, has.Held, had.Held)
			}
			if f.worker(w).LeasedTo != (ID{}) {
				t.Error("the lease is over, and the worker still serves its holder")
			}
			f.same()
		})
	}
}
