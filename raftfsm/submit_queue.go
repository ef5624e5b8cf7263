package raftfsm

import (
	"slices"

	"gavel/raftfsm/build"
)

// queue groups a pool's live builds by the step that they wait for. With this index, applying a Raft entry
// need not scan the whole queue. The cost depends only on the builds that the entry changes.
type queue struct {
	waiting   []*build.Build        // builds with no worker assigned and no auction or draw started, in queue order
	allotted  map[ID][]*build.Build // builds that are assigned to a worker but have not begun, by worker, in queue order
	committed []*build.Build        // builds that wait for their validators to be drawn, in order of submission
	auctioned int                   // number of builds that are dispatched but not yet awarded; each needs one worker
	places    map[ID]queuePosition  // the part of the queue that each build is in
}

// queuePosition identifies the part of a pool's queue that a build is in.
type queuePosition struct {
	part   queuePart
	worker ID // set only for an allotted build
}

type queuePart uint8

const (
	partNone queuePart = iota
	partWaiting
	partAllotted
	partCommitted
	partAuctioned
)

func placeOf(b *build.Build) queuePosition {
	switch {
	case b.State == build.Queued && b.Dispatched, b.State == build.Bidding, b.State == build.Revealing:
		return queuePosition{part: partAuctioned}
	case b.State == build.Queued && b.Allotted != ID{}:
		return queuePosition{partAllotted, b.Allotted}
	case b.State == build.Queued:
		return queuePosition{part: partWaiting}
	case b.State == build.Committed:
		return queuePosition{part: partCommitted}
	}
	return queuePosition{}
}

func newQueue() *queue {
	return &queue{allotted: map[ID][]*build.Build{}, places: map[ID]queuePosition{}}
}

// queue returns a pool's queue, or an empty one if the pool never had a build. The queue's lists are valid
// only until a build changes, so clone a list to keep it.
func (bs *builds) queue(pool string) *queue {
	if q := bs.queues[pool]; q != nil {
		return q
	}
	return &queue{}
}

// waiting returns a pool's builds that are still in the queue and have no worker assigned, in queue order.
// It omits the dispatched builds, for which an auction or a draw is already choosing a worker.
func (bs *builds) waiting(pool string) []*build.Build { return bs.queue(pool).waiting }

// allotted returns a pool's builds that are assigned to a worker but have not begun. The map's key is the
// worker.
func (bs *builds) allotted(pool string) map[ID][]*build.Build { return bs.queue(pool).allotted }

// committed returns a pool's builds whose validators are not drawn yet, in order of submission.
func (bs *builds) committed(pool string) []*build.Build { return bs.queue(pool).committed }

// auctioned counts a pool's builds for which an auction or a draw is still choosing a worker.
func (bs *builds) auctioned(pool string) int { return bs.queue(pool).auctioned }

// set moves a build to the part of the queue that matches its state.
func (q *queue) set(b *build.Build) {
	was, is := q.places[b.ID], placeOf(b)
	if was == is {
		return
	}
	switch was.part {
	case partWaiting:
		q.waiting = without(q.waiting, b, compareQueueOrder)
	case partAllotted:
		if q.allotted[was.worker] = without(q.allotted[was.worker], b, compareQueueOrder); len(q.allotted[was.worker]) == 0 {
			delete(q.allotted, was.worker)
		}
	case partCommitted:
		q.committed = without(q.committed, b, bySubmission)
	case partAuctioned:
		q.auctioned--
	}
	q.places[b.ID] = is
	switch is.part {
	case partNone:
		delete(q.places, b.ID)
	case partWaiting:
		q.waiting = with(q.waiting, b, compareQueueOrder)
	case partAllotted:
		q.allotted[is.worker] = with(q.allotted[is.worker], b, compareQueueOrder)
	case partCommitted:
		q.committed = with(q.committed, b, bySubmission)
	case partAuctioned:
		q.auctioned++
	}
}

// compareQueueOrder compares builds by their order in the queue. The sort keys of a build
// never change.
func compareQueueOrder(a, b *build.Build) int {
	switch {
	case a.Before(b):
		return -1
	case b.Before(a):
		return 1
	}
	return 0
}

func bySubmission(a, b *build.Build) int {
	switch {
	case a.Sequence < b.Sequence:
		return -1
	case a.Sequence > b.Sequence:
		return 1
	}
	return 0
}

func with(list []*build.Build, b *build.Build, order func(a, b *build.Build) int) []*build.Build {
	i, _ := slices.BinarySearchFunc(list, b, order)
	return slices.Insert(list, i, b)
}

func without(list []*build.Build, b *build.Build, order func(a, b *build.Build) int) []*build.Build {
	i, found := slices.BinarySearchFunc(list, b, order)
	if !found || list[i] != b {
		panic("raftfsm: broken invariant: a queue has lost a build")
	}
	return slices.Delete(list, i, i+1)
}
