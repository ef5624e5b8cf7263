package scenarios

import (
	"slices"
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
)

// hours takes a build to its verdict. Every run takes as long as it may. What a run with the content
// "garbage" lodges is found not to match its commitment.
func (f *farm) hours(id ID, content func(a *build.Attempt) string) {
	f.t.Helper()
	garbage := map[ID]bool{}
	for f.build(id).State != build.Settled && !f.build(id).State.Delivering() {
		for _, a := range slices.Clone(f.build(id).Attempts) {
			if !a.Active() {
				continue
			}
			w, lease := f.workerIndex(a.Worker), a.Lease(id)
			o := result(content(&a), build.StatusExited)
			o.StartedWallMillis, o.FinishedWallMillis = 1, 1+f.build(id).Terms.TimeoutMillis
			garbage[lease] = content(&a) == "garbage"
			f.must(f.command(f.workers[w], build.TypeStart, &build.LeaseRef{Build: id, Lease: lease}))
			f.must(f.commitCommand(w, id, lease, o))
		}
		f.duties()
		for _, d := range f.state().Openings() {
			if garbage[d.Lease] {
				f.must(f.vouch(build.TypeMismatch, id, d.Lease, d.Commitment, 2))
			} else {
				f.must(f.openCommand(d))
			}
		}
		if b := f.build(id); b.State == build.Panel && !b.Panelled {
			f.tick(2000)
		}
	}
}

// Supplements are paid out of the budget, not out of the extra for a place in the queue: nobody waited
// behind this build, so the extra returns whole (docs/spec/PROTOCOL.md, 9.1 and 7.1).
func TestSupplementsLeaveThePriorityExtra(t *testing.T) {
	f, before := spot(t)
	terms := f.terms(build.LaneSpot)
	terms.Priority, terms.TimeoutMillis = 5*credit, 12*3_600_000
	id := f.submit(0, terms)
	f.auctioned(id, prices(8)...)
	f.hours(id, func(*build.Attempt) string { return "right" })
	f.deliver(id)
	if got := f.left(0, before); got > terms.Budget {
		t.Errorf("the requester paid %v, and its budget is %v", got, terms.Budget)
	}
}

// risky is a build with a value at risk, after its award to the first worker.
func risky(t *testing.T) (*farm, ID) {
	f, _ := spot(t)
	terms := f.terms(build.LaneSpot)
	terms.ValueAtRisk, terms.Budget = credit, terms.Budget+credit
	id := f.submit(0, terms)
	f.auctioned(id, prices(8)...)
	return f, id
}

// earnedNothing wants that the builder has no supplement for its held stake.
func (f *farm) earnedNothing(id ID) {
	f.t.Helper()
	b := f.build(id)
	for _, x := range b.Transfers {
		if x.Purpose == "supplement" && x.To == b.Builder().Worker {
			f.t.Errorf("%v: the builder earns a supplement of %v", b.Verdict, x.Amount)
			return
		}
	}
}

// A builder that keeps back its result earns nothing for the stake that was held: its result is not the
// delivered one, because none is (docs/spec/PROTOCOL.md, 9.1).
func TestSupplementNeedsDelivery(t *testing.T) {
	f, id := risky(t)
	f.hours(id, func(a *build.Attempt) string { return string(rune('a'+a.Seat)) + a.Round.String() })
	f.uploadEnds(id)
	if v := f.build(id).Verdict; v != build.Failed {
		t.Fatalf("verdict %v", v)
	}
	f.earnedNothing(id)
}

// A slashed builder earns nothing (docs/spec/PROTOCOL.md, 9), though the panel confirms its first result.
func TestSlashedBuilderEarnsNoSupplement(t *testing.T) {
	f, id := risky(t)
	f.hours(id, func(a *build.Attempt) string {
		switch {
		case a.Round == build.RoundRecheck && a.Seat == 0:
			return "garbage"
		case a.Round == build.RoundFirst && a.Seat == 1:
			return "wrong"
		}
		return "right"
	})
	f.deliver(id)
	if b := f.build(id); b.Verdict != build.Judged || !b.Builder().Slashed {
		t.Fatalf("verdict %v, slashed %v", b.Verdict, b.Builder().Slashed)
	}
	f.earnedNothing(id)
}

// If nobody can take the seat of a run that hit a limit, everybody builds again, as before: then a panel
// decides, whose members need no free stake (docs/spec/PROTOCOL.md, 7.6 and 8.1).
func TestPanelAfterNobodyTookASeat(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 20, replicas: 1, drop: 10_000 * credit, stake: 30 * credit, seed: 7})
	id := f.submit(0, f.terms(build.LaneSpot))
	f.auctioned(id, prices(20)...)
	lease := f.build(id).Builder().Lease(id)
	f.must(f.command(f.workers[0], build.TypeStart, &build.LeaseRef{Build: id, Lease: lease}))
	f.must(f.commitCommand(0, id, lease, result("right", build.StatusExited)))
	f.duties()
	other := f.submit(1, f.terms(build.LaneSpot))
	f.duties()
	for w := range f.workers { // bonds for another build hold the stake of everybody who has no seat
		if !slices.ContainsFunc(f.build(id).Attempts, func(a build.Attempt) bool { return a.Worker == build.AccountID(f.workers[w]) }) {
			f.must(f.command(f.workers[w], build.TypeBid, &build.PlaceBid{Build: other, Auction: f.build(other).Auction(), Commitment: ID{1}}))
		}
	}
	f.run(id, func(_ int, a *build.Attempt) (string, build.Status) {
		if a.Round == build.RoundFirst && a.Seat == 1 {
			return "", build.StatusTimeout
		}
		return "right", build.StatusExited
	})
	if b := f.build(id); b.Verdict == build.Unverified {
		t.Errorf("no panel sits: %s", b.Reason)
	}
}
