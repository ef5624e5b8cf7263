package raftfsm

import (
	"fmt"
	"slices"
	"testing"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
)

// queuesTrue compares every pool's queue with the live builds themselves.
func queuesTrue(s *State) error {
	for _, pool := range s.Pools() {
		want := &queue{allotted: map[ID][]*build.Build{}}
		for _, b := range s.builds.live {
			if b.Terms.Pool != pool.Name {
				continue
			}
			switch p := placeOf(b); p.part {
			case partWaiting:
				want.waiting = append(want.waiting, b)
			case partAllotted:
				want.allotted[p.worker] = append(want.allotted[p.worker], b)
			case partCommitted:
				want.committed = append(want.committed, b)
			case partAuctioned:
				want.auctioned++
			}
		}
		slices.SortFunc(want.waiting, compareQueueOrder)
		slices.SortFunc(want.committed, bySubmission)
		for _, list := range want.allotted {
			slices.SortFunc(list, compareQueueOrder)
		}
		got := s.builds.queue(pool.Name)
		if !slices.Equal(got.waiting, want.waiting) || !slices.Equal(got.committed, want.committed) || got.auctioned != want.auctioned || len(got.allotted) != len(want.allotted) {
			return fmt.Errorf("pool %s has a queue of %d waiting, %d committed, %d auctioned, %d workers allotted to; the builds say %d, %d, %d, %d", pool.Name,
				len(got.waiting), len(got.committed), got.auctioned, len(got.allotted), len(want.waiting), len(want.committed), want.auctioned, len(want.allotted))
		}
		for w, list := range want.allotted {
			if !slices.Equal(got.allotted[w], list) {
				return fmt.Errorf("pool %s has %d builds allotted to %x, the builds say %d", pool.Name, len(got.allotted[w]), w[:4], len(list))
			}
		}
	}
	for _, b := range s.builds.liveInOrder() {
		if _, in := slices.BinarySearchFunc(s.builds.moving, b, bySubmission); in != isActive(b) {
			return fmt.Errorf("build %x is %v, and that it moves is said to be %v", b.ID[:4], b.State, in)
		}
		pool, _ := s.Pool(b.Terms.Pool)
		_, demands := b.Demand(pool.Lane)
		_, acts := b.Act()
		if !isActive(b) && (demands || acts || len(b.OpenNow()) > 0) {
			return fmt.Errorf("build %x only waits, and asks for something", b.ID[:4])
		}
		if (demands || acts || len(b.OpenNow()) > 0) && !slices.Contains(s.builds.coordinated(), b) {
			return fmt.Errorf("build %x is %v, and the coordinators are not asked for it", b.ID[:4], b.State)
		}
		for _, w := range s.participants.everyWorker() {
			var asked Assignments
			s.assignBuild(&asked, w, b)
			if len(asked.Auctions)+len(asked.Reveals)+len(asked.Leases)+len(asked.Uploads)+len(asked.Busy) > 0 &&
				!slices.Contains(s.builds.agendaOf(w.ID), b) && !slices.Contains(s.builds.backlogOf(w.ID).resting, b) {
				return fmt.Errorf("build %x is %v, and %s is not asked for it", b.ID[:4], b.State, w.Name)
			}
		}
	}
	if a := &s.builds.agenda; len(s.builds.live) == 0 && len(a.coordinators)+len(a.byParty)+len(a.parties) > 0 {
		return fmt.Errorf("no build lives, and the agenda is %+v", a)
	}
	if moving := len(s.builds.moving); moving > len(s.builds.live) {
		return fmt.Errorf("%d builds move, and only %d live", moving, len(s.builds.live))
	}
	return nil
}

// 48 builds at a price for which nobody bids stand before an ordinary one. It gets its turn within
// seconds, and each of them costs the auctioneer's fee.
func TestFreeBuildsDoNotBlockTheQueue(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneSpot, workers: 8, replicas: 1, drop: 10_000 * credit, stake: 1_000 * credit, seed: 1})
	before := f.balance(build.AccountID(f.requesters[1]))
	for range 48 {
		terms := f.terms(build.LaneSpot)
		terms.Reserve, terms.Value = 0, auction.Constant(0)
		f.submit(1, terms)
	}
	id, turn := f.submit(0, f.terms(build.LaneSpot)), false
	for range 150 {
		f.duties()
		turn = turn || f.build(id).State == build.Bidding
		f.tick(100)
	}
	if paid := f.left(1, before); !turn || paid != 48*credit/10 {
		t.Errorf("within 15 s the ordinary build had its turn: %v, and the others cost %v", turn, paid)
	}
}
