package raftfsm

import (
	"testing"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// Under rules 8 an unsampled builder claimed four hours for an echo, and was paid 144 credits.
func TestMeteredTimeIsCappedByTheFarmsClock(t *testing.T) {
	const rate, hours = credit / 100, 4 * 3_600_000
	for _, c := range []struct {
		rules         build.Rules
		claimed, took int64
		paid          escrow.Credits
	}{
		{build.RulesGuarded, hours, 100, 144 * credit},
		{build.NewestRules, hours, 100, rate / 10},
		{build.NewestRules, 2_000, 3_000, 2 * rate},
	} {
		f := newFarm(t, farmOptions{lane: build.LaneBatch, workers: 8, replicas: 2, drop: 1_000_000 * credit, stake: 900_000 * credit, seed: 7, under: c.rules,
			rules: func(p *build.Pool, _ *build.Params) { p.Batch.Metered, p.Batch.Reserve = true, rate }})
		open := f.seal("pool", map[int]askTerms{0: {rate, 1}})
		terms := f.terms(build.LaneBatch)
		terms.TimeoutMillis, terms.Reserve, terms.SamplePPM = hours, 144*credit, 10_000
		terms.Value = auction.Constant(terms.Reserve)
		terms.Budget = terms.MinBudget(&f.genesis.Params)
		id := f.submit(0, terms)
		f.tick(300)
		open()
		f.duties()
		lease := f.build(id).Builder().Lease(id)
		f.must(f.command(f.workers[0], build.TypeStart, &build.LeaseRef{Build: id, Lease: lease}))
		f.tick(c.took)
		o := result("echo", build.StatusExited)
		o.StartedWallMillis, o.FinishedWallMillis = 1_000, 1_000+c.claimed
		f.must(f.commitCommand(0, id, lease, o))
		f.duties()
		f.open()
		f.deliver(id)
		f.tick(20_000)
		if b := f.build(id); b.State != build.Settled || b.Verdict != build.Unsampled || b.Payment != c.paid {
			t.Errorf("rules %d, %d ms claimed of %d: %v, %v, paid %v, want %v", c.rules, c.claimed, c.took, b.State, b.Verdict, b.Payment, c.paid)
		}
		f.same()
	}
}
