package scenarios

import (
	"testing"

	"gavel/internal/testkit/longtest"
	. "gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// Of many workers, few are invited to bid, each as often as any other, and every domain before one
// has two. Others are not asked, and their bids are refused. Every record is judged besides.
func TestFewAreInvited(t *testing.T) {
	longtest.Slow(t)
	const builds = 60
	for _, c := range []struct {
		workers, operators int
		under              build.Rules
		invited, least     int // in all, and of each operator
	}{
		{40, 40, build.NewestRules, build.MaxInvited, 0},
		{45, 9, build.NewestRules, build.MaxInvited, 3},
		{build.MaxInvited, build.MaxInvited, build.NewestRules, build.MaxInvited, 1},
		{40, 40, build.RulesDependencies, 40, 1},
	} {
		f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: c.workers, operators: c.operators, replicas: 1, drop: 10_000 * credit, stake: 1_000 * credit, seed: 5, under: c.under})
		count := make([]int, c.workers)
		for range builds {
			id := f.submit(0, f.terms(build.LaneSpot))
			f.duties()
			var bids []escrow.Credits
			invited, of := 0, make([]int, c.operators)
			outsider := -1
			for w := range f.workers {
				bids = append(bids, 0)
				if len(f.state().Assignments(build.AccountID(f.workers[w])).Auctions) == 0 {
					outsider = w
					continue
				}
				bids[w] = credit + escrow.Credits(w)
				invited++
				count[w]++
				of[w%c.operators]++
			}
			if invited != c.invited {
				t.Fatalf("%d of %d workers are invited, want %d", invited, c.workers, c.invited)
			}
			for o, n := range of {
				if n < c.least {
					t.Fatalf("operator %d has %d of the invitations, want at least %d", o, n, c.least)
				}
			}
			if outsider >= 0 {
				b := f.build(id)
				f.refused(build.CodeNotAllowed, f.command(f.workers[outsider], build.TypeBid, &build.PlaceBid{Build: id, Auction: b.Auction(), Commitment: ID{1}}))
			}
			f.auctioned(id, bids...)
			f.run(id, honest)
			f.deliver(id)
		}
		f.same()
		want := float64(builds*c.invited) / float64(c.workers)
		for w, n := range count { // five standard deviations of a coin that falls on one side four times of five
			if d := float64(n) - want; d > 16 || d < -16 {
				t.Errorf("%d workers: worker %d was invited %d times of %d, want about %.0f", c.workers, w, n, builds, want)
			}
		}
	}
}

// A build that nobody bid for is judged right when it is cancelled: it has no invitation any more.
func TestUnsoldBuildsOfLargeFarms(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 40, replicas: 2, drop: 10_000 * credit, stake: 1_000 * credit, seed: 5})
	id := f.submit(0, f.terms(build.LaneSpot))
	f.duties()
	f.endBidding(id)
	f.duties()
	f.must(f.command(f.requesters[0], build.TypeCancel, &build.Cancel{Build: id}))
	if b := f.build(id); b.State != build.Settled || b.Domains != 40 || b.Invitation != nil {
		t.Errorf("%v, %d eligible, %v", b.State, b.Domains, b.Invitation)
	}
	f.same()
}

// The auctioneer's operator may not bid, so its workers take nobody's place.
func TestAuctioneersWorkersAreNotInvited(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 40, operators: 8, replicas: 1, drop: 10_000 * credit, stake: 1_000 * credit, seed: 5})
	for i := range f.genesis.Coordinators {
		f.genesis.Coordinators[i].Operator = "op-000"
	}
	for range 10 {
		id := f.submit(0, f.terms(build.LaneSpot))
		f.duties()
		invited := f.build(id).Invitation.Workers
		if len(invited) != build.MaxInvited {
			t.Errorf("%d workers are invited", len(invited))
		}
		for _, w := range invited {
			if f.workerIndex(w)%8 == 0 {
				t.Errorf("worker %d of the auctioneer's operator is invited", f.workerIndex(w))
			}
		}
	}
}
