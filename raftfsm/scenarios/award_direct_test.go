package scenarios

import (
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
)

// namedTerms name a worker as the builder.
func (f *farm) namedTerms(w int) build.Terms {
	t := f.terms(build.LaneHouse)
	t.Provisional, t.Builder = true, build.AccountID(f.workers[w])
	return t
}

func TestNamedBuilderNeedsNoSlotAndNoDraw(t *testing.T) {
	f := houseFarm(t, 0, 4)
	named := build.AccountID(f.workers[2])
	var ids []ID
	for range 3 { // the worker has one slot
		ids = append(ids, f.submit(0, f.namedTerms(2)))
	}
	leases := f.state().Assignments(named).Leases
	if len(leases) != 3 || !leases[2].Builder || !leases[2].Answered {
		t.Fatalf("the worker is asked for %+v", leases)
	}
	f.snapshotRestore(1)
	for _, id := range ids {
		if b := f.build(id); b.State != build.Awarded || len(b.Attempts) != 1 {
			t.Fatalf("%v with %d attempts before the commitment", b.State, len(b.Attempts))
		}
		b := f.finished(id, honest)
		_, builder := b.Draw(build.PurposeBuilder)
		_, seats := b.Draw(build.PurposeSeats)
		if b.Verdict != build.Agreed || len(b.Attempts) != 3 || builder || !seats || !b.Undrawn(b.Builder()) || b.Undrawn(&b.Attempts[1]) {
			t.Errorf("%v with the draws %v", b.Verdict, b.Draws)
		}
	}
	f.same()
}

func TestBuilderIsDrawnIfTheNamedOneFails(t *testing.T) {
	abandon := func(f *farm, id ID) {
		f.must(f.command(f.workers[0], build.TypeAbandon, &build.LeaseRef{Build: id, Lease: f.build(id).Builder().Lease(id)}))
	}
	for name, c := range map[string]struct {
		before func(*farm, *build.Terms)
		after  func(*farm, ID)
	}{
		"unknown":   {before: func(_ *farm, t *build.Terms) { t.Builder = ID{1} }},
		"draining":  {before: func(f *farm, _ *build.Terms) { f.drain(0) }},
		"suspended": {before: func(f *farm, _ *build.Terms) { f.suspendFirst(1) }},
		"absent":    {before: func(f *farm, _ *build.Terms) { abandon(f, f.submit(0, f.namedTerms(0))) }},
		"revoked": {before: func(f *farm, t *build.Terms) {
			f.must(f.command(f.admin, build.TypeRevoke, &build.Revoke{Account: t.Builder, Key: t.Builder, Reason: "lost"}))
		}},
		"gives up": {after: abandon},
		"silent":   {after: func(f *farm, _ ID) { f.tick(f.genesis.Params.LeaseMillis) }},
	} {
		t.Run(name, func(t *testing.T) {
			f := houseFarm(t, 0, 4)
			terms := f.namedTerms(0)
			if c.before != nil {
				c.before(f, &terms)
			}
			id := f.submit(0, terms)
			if c.after != nil {
				c.after(f, id)
				f.tick(f.genesis.Params.RetryMillis)
			}
			f.duties()
			b := f.finished(id, honest)
			if _, drawn := b.Draw(build.PurposeBuilder); b.Verdict != build.Agreed || !drawn || b.Builder().Worker == terms.Builder || b.Undrawn(b.Builder()) {
				t.Errorf("%v, built by worker %d after the draws %v", b.Verdict, f.workerIndex(b.Builder().Worker), b.Draws)
			}
			f.same()
		})
	}
}

// The second implementation judges each of these ends.
func TestBuildWithANamedBuilderEndsWithoutAResult(t *testing.T) {
	f := houseFarm(t, 0, 4)
	running := f.submit(0, f.namedTerms(0))
	f.must(f.command(f.requesters[0], build.TypeCancel, &build.Cancel{Build: running}))
	terms := f.namedTerms(1)
	terms.DeadlineMillis = f.state().Now() + 1
	late := f.submit(0, terms)
	f.tick(2 * f.genesis.Params.LeaseMillis)
	if a, b := f.build(running).Verdict, f.build(late).Verdict; a != build.Cancelled || b != build.Expired {
		t.Errorf("%v and %v", a, b)
	}
}

func TestWhereTermsMayNameABuilder(t *testing.T) {
	submit := func(f *farm, lane build.Lane, provisional, named bool) build.Command {
		terms := f.terms(lane)
		terms.Provisional = provisional
		if named {
			terms.Builder = build.AccountID(f.workers[0])
		}
		return f.command(f.requesters[0], build.TypeSubmit, &build.Submit{Terms: terms})
	}
	f := houseFarm(t, 0, 3)
	f.refused(build.CodeRefused, submit(f, build.LaneHouse, false, true))
	f = newFarm(t, farmOptions{lane: build.LaneSpot, workers: 8, replicas: 1, seed: 3})
	f.refused(build.CodeRefused, submit(f, build.LaneSpot, true, true))
	f.refused(build.CodeRefused, submit(f, build.LaneSpot, true, false))
	f = houseFarm(t, build.RulesGuarded, 1) // too few workers, which must not be the reason
	for _, c := range [][2]bool{{true, true}, {true, false}, {false, true}} {
		f.refused(build.CodeMalformed, submit(f, build.LaneHouse, c[0], c[1]))
	}
}
