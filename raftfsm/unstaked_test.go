package raftfsm

import (
	"slices"
	"testing"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// A drawn worker whose stake is held elsewhere sits all the same, and owes what it loses. Its next free
// stake pays that, and it cannot withdraw it before. Bids hold the stake here, as they did up to rules 7.
func TestStakeHeldElsewhereIsNoWayOut(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 16, replicas: 2, drop: 10_000 * credit, stake: 1_000 * credit, seed: 3, under: build.RulesOperated})
	f.must(f.command(f.workers[0], build.TypeStake, &build.Stake{Amount: 50 * credit})) // so it has a bond for the first build beside the second
	id := f.submit(0, f.terms(build.LaneSpot))
	f.auctioned(id, prices(16)...)
	other := f.lockStakes(1, 1)
	liar, treasury := ID{}, f.balance(f.state().Treasury())
	var debts []escrow.Booking
	f.replicas[0].Inspect(func(_ *State, a *Applied) { debts = append(debts, a.Debts...) })
	for f.build(id).State != build.Settled && !f.build(id).State.Delivering() {
		for _, a := range slices.Clone(f.build(id).Attempts) {
			if !a.Active() {
				continue
			}
			w, content := f.workerIndex(a.Worker), "right"
			if a.Round == build.RoundFirst && a.Seat == 1 {
				content, liar = "wrong", a.Worker // and it backs down when it builds again
			}
			f.must(f.command(f.workers[w], build.TypeStart, &build.LeaseRef{Build: id, Lease: a.Lease(id)}))
			f.must(f.commitCommand(w, id, a.Lease(id), result(content, build.StatusExited)))
		}
		f.duties()
		f.open()
		if b := f.build(id); b.State == build.Panel && !b.Panelled {
			f.tick(2_000)
		}
	}
	f.deliver(id)
	b := f.build(id)
	if b.Verdict != build.Judged || len(b.Unstaked) < 2 {
		t.Fatalf("the build ended %v, and %d sat without a stake: %s", b.Verdict, len(b.Unstaked), b.Reason)
	}
	lies := f.workerIndex(liar)
	owed, paid := f.state().participants.owed(liar), f.balance(f.state().Treasury())-treasury
	if owed == 0 || owed+paid != 5*credit { // the little that was free is paid at once
		t.Errorf("the liar owes %v and has paid %v, want a fine of 4, beside the fee of 1 that it has not earned", owed, paid)
	}
	if len(debts) != 1 || debts[0].From != liar || debts[0].Build != id || debts[0].Amount < owed {
		t.Errorf("the entries name the debts %+v, want that of the liar in its build", debts)
	}
	f.refused(build.CodeStakeShort, f.command(f.workers[lies], build.TypeStake, &build.Stake{Amount: -credit}))
	f.snapshotRestore(1)
	f.must(f.command(f.requesters[1], build.TypeCancel, &build.Cancel{Build: other}))
	if owed, paid := f.state().participants.owed(liar), f.balance(f.state().Treasury())-treasury; owed != 0 || paid != 5*credit {
		t.Errorf("with its stake free the liar owes %v, and has paid %v", owed, paid)
	}
	f.same()
}

// A worker that leaves after the asks were opened, with builds allotted to it, used to lose nothing: its
// bond was back already.
func TestAskIsKeptOrCostsItsBond(t *testing.T) {
	for _, rules := range []build.Rules{build.RulesGrowth, build.RulesGuarded} { // later no build waits for its worker
		f := newFarm(t, farmOptions{under: rules, lane: build.LaneBatch, workers: 8, replicas: 2, drop: 100_000 * credit, stake: 20_000 * credit, seed: 4,
			rules: func(p *build.Pool, _ *build.Params) {
				p.Batch = build.BatchRules{EpochMillis: 20_000, Reserve: 10 * credit, Pricing: auction.PricingVCG}
			}})
		open := f.seal("pool", map[int]askTerms{0: {credit, 5}, 1: {2 * credit, 5}})
		var ids []ID
		for range 3 { // one begins, and two wait for the same worker
			ids = append(ids, f.submit(0, f.terms(build.LaneBatch)))
		}
		f.tick(300)
		open()
		f.duties()
		if n := len(f.market("pool").Epoch.Units); n != 3 {
			t.Fatalf("%d builds are allotted", n)
		}
		f.draining(0, true)
		fine := 0 * credit
		if rules.Has(build.RuleHeldStakeCounts) {
			fine = credit
		}
		if got := f.balance(f.state().Treasury()); got != fine {
			t.Errorf("rules %d: the treasury has %v, want %v", rules, got, fine)
		}
		f.work(ids)
		f.tick(20_000)
		for _, id := range ids {
			if b := f.build(id); b.Verdict != build.Agreed {
				t.Errorf("a build ended %v: %s", b.Verdict, b.Reason)
			}
		}
		if a := f.account(f.workers[0]); a.Held != 0 {
			t.Errorf("%v are still held", a.Held)
		}
		f.same()
	}
}
