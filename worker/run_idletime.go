package worker

import (
	"context"
	"runtime"
	"sync"
	"time"

	"gavel/internal/base/retry"
)

// idleTime decides when deferred validations may run. The farm lets these validations, also called rebuilds, wait until
// the machine is idle. They hold none of the worker's slots.
//
// Their commands have the lowest priority. But their downloads, their sandbox setup and the farm's own work have normal
// priority. So a validation starts only after the machine has had idle processors for a while. The short gaps between
// other builds are not enough.
//
// The kernel counts a processor that runs such a validation as busy, so the validations must pause while idle time is
// measured. A validation may start its next action, or let the next validation start, only while its last measurement
// is recent. When that measurement expires, the deferred validations of all workers on the machine pause together. The
// next measurement then sees only the other load.
type idleTime struct {
	machine    machine
	processors int
	slots      *slots

	checkLock chan struct{}  // a lock: one rebuild at a time checks for idle time, and the others queue in order
	turns     chan struct{}  // holds a token for each rebuild that has begun
	handover  chan *idleTurn // passes the turn of a finished rebuild to the rebuild that holds checkLock
}

// newIdleTime returns the scheduler for validations that wait until the machine is idle. It runs at most `size` of them
// at once, which is one for each of the worker's slots.
func newIdleTime(m machine, s *slots, size int) *idleTime {
	return &idleTime{
		machine: m, processors: runtime.NumCPU(), slots: s,
		checkLock: make(chan struct{}, 1), turns: make(chan struct{}, size), handover: make(chan *idleTurn, size),
	}
}

// idleTurn is the permission for one deferred validation to run while the machine is idle.
type idleTurn struct {
	time *idleTime
	// These contexts control a validation that runs while the machine is idle. The context `low` ends when the validation
	// needs normal priority. The context `patient` ends when the validation may no longer pause between its actions.
	low, patient context.Context
	raise        context.CancelFunc
	ended        sync.Once
	endedAt      time.Time // set before the turn is handed over

	mu   sync.Mutex
	seen time.Time // when the machine last had idle processors; guarded by mu
}

// enter waits until the machine is idle enough for a deferred validation, and returns the permission to run it. It
// returns nil if ctx or the context `due` ends first. The latter ends when the farm wants the validation to run at
// once.
func (i *idleTime) enter(ctx, due context.Context) *idleTurn {
	t := &idleTurn{time: i}
	t.low, t.raise = context.WithCancel(ctx)
	patient, impatient := context.WithCancel(t.low)
	context.AfterFunc(due, impatient)
	t.patient = patient
	since := time.Now()
	select {
	case i.checkLock <- struct{}{}:
		defer func() { <-i.checkLock }()
	case <-patient.Done():
	}
	for patient.Err() == nil {
		look := i.measureIdle(since)
		select {
		case before := <-i.handover:
			t.seen = before.seen
			if time.Since(before.endedAt) < idleLook && t.undisturbed() && i.takeTurn() {
				return t
			}
		case <-time.After(untilLook()):
			if t.recordIfIdle(look) && i.takeTurn() {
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

// untilLook returns the time until the current measurement of the machine's idle time ends. All workers on a machine
// end their measurements at the same moments. Otherwise one worker would resume its deferred validations while another
// still measures, and the machine would look busy to the second.
func untilLook() time.Duration {
	return time.Until(time.Now().Add(idleLook / 2).Truncate(idleLook).Add(idleLook))
}

// measureIdle starts to measure whether the machine is idle enough for a deferred validation. The returned function
// ends the measurement and gives the answer. The argument `since` is when the validation began to wait. Normally
// idleProcessors must be idle, but idleLeast suffices after a wait of idleTimeout.
func (i *idleTime) measureIdle(since time.Time) func() bool {
	begun, taken := time.Now(), i.slots.taken.Load()
	before, unknown := i.machine.Idle()
	return func() bool {
		after, err := i.machine.Idle()
		if unknown != nil || err != nil { // for example in a container that has only some of the processors
			return i.slots.taken.Load() == taken && i.slots.busy.Load() == 0
		}
		need := min(idleProcessors, idleShare*float64(i.processors))
		if time.Since(since) >= idleTimeout {
			need = idleLeast
		}
		return float64(after-before) >= need*float64(time.Since(begun))
	}
}

// recordIfIdle calls `look`, which ends a measurement and reports whether the machine was idle. If it was, recordIfIdle
// records the current time and returns true.
func (t *idleTurn) recordIfIdle(look func() bool) bool {
	if !look() {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.seen = time.Now()
	return true
}

// undisturbed reports whether the machine was found idle within the last idleLookHolds, so that no new measurement is
// needed.
func (t *idleTurn) undisturbed() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return time.Since(t.seen) < idleLookHolds
}

// pause is called between two actions of a validation that may run only while the machine is idle. It waits until the
// machine is found idle, or until the validation may wait no longer. It returns at once if t is nil, or if the machine
// was found idle recently.
func (t *idleTurn) pause() {
	if t == nil || t.undisturbed() {
		return
	}
	for since := time.Now(); ; {
		if look := t.time.measureIdle(since); !retry.Pause(t.patient, untilLook()) || t.recordIfIdle(look) {
			return
		}
	}
}

// end gives up a deferred validation's permission to run while the machine is idle, so that the next one may start. If
// the validation is still running, it gets normal priority. Calling end again is safe.
func (t *idleTurn) end() {
	t.ended.Do(func() {
		next := t.time.handover
		if t.patient.Err() != nil { // the rebuild did not finish in idle time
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
