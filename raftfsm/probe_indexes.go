package raftfsm

import (
	"fmt"
	"slices"

	"gavel/raftfsm/build"
)

// CheckIndexes compares every pool's queue, and everybody's agenda, with the live builds themselves.
func (p *Probe) CheckIndexes() error {
	s := p.state
	for _, pool := range s.Pools() {
		want := &queue{allotted: map[ID][]*build.Build{}}
		for _, b := range s.builds.live {
			if b.Terms.Pool != pool.Name {
				continue
			}
			switch at := placeOf(b); at.part {
			case partWaiting:
				want.waiting = append(want.waiting, b)
			case partAllotted:
				want.allotted[at.worker] = append(want.allotted[at.worker], b)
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
