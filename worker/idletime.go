package worker

import (
	"context"
	"runtime"
	"sync"
	"time"

	"gavel/internal/retry"
)

// idleTime decides when the rebuilds that the farm has deferred may run. Their commands have the lowest priority,
// but fetching, sandboxes and the farm's own work for them cannot. So a rebuild starts only when the machine has had
// processors to spare for a while, which the gaps between first runs do not count as. It holds no slot.
//
// The kernel does not say which of the busy processors only run rebuilds. So a rebuild goes on to its next row,
// and hands its turn to the next rebuild, only while its last look holds. The rebuilds of all workers of a machine
// then pause together, and the next look sees what others want of it.
type idleTime struct {
	machine    machine
	processors int
	slots      *slots

	door     chan struct{}  // holds a token while one rebuild looks for idle time; the others queue in order
	turns    chan struct{}  // holds a token for each rebuild that has begun
	handover chan *idleTurn // rebuilds that have ended, for the one at the door
}

// newIdleTime lets as many rebuilds run as there are slots.
func newIdleTime(m machine, s *slots, size int) *idleTime {
	return &idleTime{
		machine: m, processors: runtime.NumCPU(), slots: s,
		door: make(chan struct{}, 1), turns: make(chan struct{}, size), handover: make(chan *idleTurn, size),
	}
}

// idleTurn is one rebuild's use of idle time.
type idleTurn struct {
	time *idleTime
	// low ends when the rebuild needs the usual priority, patient when it may pause no longer.
	low, patient context.Context
	raise        context.CancelFunc
	ended        sync.Once
	endedAt      time.Time // set before it is handed over

	mu   sync.Mutex
	seen time.Time // when the machine last had processors to spare; by mu
}

// enter waits for a turn. It returns nil if the rebuild becomes due first, or ctx ends.
func (i *idleTime) enter(ctx, due context.Context) *idleTurn {
	t := &idleTurn{time: i}
	t.low, t.raise = context.WithCancel(ctx)
	patient, impatient := context.WithCancel(t.low)
	context.AfterFunc(due, impatient)
	t.patient = patient
	since := time.Now()
	select {
	case i.door <- struct{}{}:
		defer func() { <-i.door }()
	case <-patient.Done():
	}
	for patient.Err() == nil {
		look := i.look(since)
		select {
		case before := <-i.handover:
			t.seen = before.seen
			if time.Since(before.endedAt) < idleLook && t.undisturbed() && i.takeTurn() {
				return t
			}
		case <-time.After(untilLook()):
			if t.spare(look) && i.takeTurn() {
				return t
			}
		case <-patient.Done():
		}
	}
	t.raise()
	return nil
}

func (i *idleTime) takeTurn() bool {
	select {
	case i.turns <- struct{}{}:
		return true
	default:
		return false
	}
}

// untilLook is the time until a look ends. All workers of a machine end theirs together, so that none takes the
// others' rebuilds for first runs.
func untilLook() time.Duration {
	return time.Until(time.Now().Add(idleLook / 2).Truncate(idleLook).Add(idleLook))
}

// look begins to watch the machine for a rebuild that waits since a time. The function that it returns says whether
// the machine has had processors to spare until then.
func (i *idleTime) look(since time.Time) func() bool {
	begun, taken := time.Now(), i.slots.taken.Load()
	before, unknown := i.machine.Idle()
	return func() bool {
		after, err := i.machine.Idle()
		if unknown != nil || err != nil { // such as in a container with some of the processors
			return i.slots.taken.Load() == taken && i.slots.busy.Load() == 0
		}
		need := min(idleProcessors, idleShare*float64(i.processors))
		if time.Since(since) >= idlePatience {
			need = idleLeast
		}
		return float64(after-before) >= need*float64(time.Since(begun))
	}
}

// spare ends a look, and notes it if it has found processors to spare.
func (t *idleTurn) spare(look func() bool) bool {
	if !look() {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.seen = time.Now()
	return true
}

// undisturbed says that the last look still holds.
func (t *idleTurn) undisturbed() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return time.Since(t.seen) < idleLookHolds
}

// pause returns when the rebuild may go on to its next row. A nil turn never pauses.
func (t *idleTurn) pause() {
	if t == nil || t.undisturbed() {
		return
	}
	for since := time.Now(); ; {
		if look := t.time.look(since); !retry.Pause(t.patient, untilLook()) || t.spare(look) {
			return
		}
	}
}

// end gives the turn back, and the rebuild the usual priority if it still runs. It may be called again.
func (t *idleTurn) end() {
	t.ended.Do(func() {
		next := t.time.handover
		if t.patient.Err() != nil { // it has not ended in idle time
			next = nil
		}
		t.raise()
		t.endedAt = time.Now()
		<-t.time.turns
		select {
		case next <- t:
		default:
		}
	})
}
