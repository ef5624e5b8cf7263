package raftfsm

import (
	"container/heap"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// deadlineQueue orders live builds by their next deadline. When a build's deadline changes, a new entry is
// pushed in O(log n), and the old entry stays in the heap but is stale. The top entry is never stale, so
// that readers need not change the queue.
type deadlineQueue struct {
	heap    deadlineHeap
	current map[ID]int64
}

type deadlineEntry struct {
	at int64
	id ID
}

type deadlineHeap []deadlineEntry

func (h deadlineHeap) Len() int { return len(h) }

func (h deadlineHeap) Less(i, j int) bool {
	if h[i].at != h[j].at {
		return h[i].at < h[j].at
	}
	return wire.Compare32(h[i].id, h[j].id) < 0
}

func (h deadlineHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }

func (h *deadlineHeap) Push(x any) { *h = append(*h, x.(deadlineEntry)) }

func (h *deadlineHeap) Pop() any {
	old := *h
	x := old[len(old)-1]
	*h = old[:len(old)-1]
	return x
}

// set records b's next deadline, or that it has none.
func (q *deadlineQueue) set(b *build.Build) {
	if q.current == nil {
		q.current = map[ID]int64{}
	}
	old, had := q.current[b.ID]
	switch at, ok := b.NextDeadline(); {
	case !ok || b.State == build.Settled:
		delete(q.current, b.ID)
	case !had || old != at:
		q.current[b.ID] = at
		heap.Push(&q.heap, deadlineEntry{at, b.ID})
	}
	q.dropStale()
}

// dropStale removes stale entries from the top of the heap, and rebuilds the heap if most entries are
// stale. Stale entries pile up because each heartbeat moves a deadline.
func (q *deadlineQueue) dropStale() {
	if len(q.heap) > 64 && len(q.heap) > 8*len(q.current) {
		q.heap = q.heap[:0]
		for id, at := range q.current { // the order does not matter, because the heap sorts its entries
			heap.Push(&q.heap, deadlineEntry{at, id})
		}
	}
	for len(q.heap) > 0 {
		if at, ok := q.current[q.heap[0].id]; ok && at == q.heap[0].at {
			return
		}
		heap.Pop(&q.heap)
	}
}

// next returns the earliest deadline.
func (q *deadlineQueue) next() (at int64, ok bool) {
	if len(q.heap) == 0 {
		return 0, false
	}
	return q.heap[0].at, true
}

// due returns the build with the earliest deadline at or before now.
func (q *deadlineQueue) due(now int64) (ID, bool) {
	at, ok := q.next()
	if !ok || at > now {
		return ID{}, false
	}
	return q.heap[0].id, true
}
