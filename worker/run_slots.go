package worker

import (
	"context"
	"sync/atomic"

	"golang.org/x/sync/semaphore"
)

// slots limits how many commands run at once. Waiting builds get their slots in order of
// arrival, so that builds that the worker wins later cannot starve a validation.
type slots struct {
	sem   *semaphore.Weighted
	busy  atomic.Int64 // slots in use
	taken atomic.Int64 // how many times a slot was taken
}

func newSlots(n int) *slots { return &slots{sem: semaphore.NewWeighted(int64(n))} }

// take waits for a slot; release gives it back.
func (s *slots) take(ctx context.Context) (release func(), err error) {
	if err := s.acquire(ctx); err != nil {
		return nil, err
	}
	return s.release, nil
}

func (s *slots) acquire(ctx context.Context) error {
	err := s.sem.Acquire(ctx, 1)
	if err == nil {
		s.note()
	}
	return err
}

func (s *slots) note() {
	s.busy.Add(1)
	s.taken.Add(1)
}

func (s *slots) release() {
	s.busy.Add(-1)
	s.sem.Release(1)
}

// slotRequest is one build's place in the queue for a slot. Once granted, it represents the slot.
type slotRequest struct {
	joined  chan struct{} // closed once the build is in the queue or has a slot
	granted chan struct{} // closed once the slot is granted or waiting has failed
	err     error         // why waiting failed; read after granted is closed
	cancel  context.CancelFunc
	slots   *slots
}

// queue joins the queue for a slot. The caller must release the request with leave.
func (s *slots) queue(ctx context.Context) *slotRequest { return s.queueWhen(ctx, nil) }

// queueWhen is like queue, but a deferred assignment joins the queue only when it is due.
func (s *slots) queueWhen(ctx, due context.Context) *slotRequest {
	ctx, cancel := context.WithCancel(ctx)
	p := &slotRequest{joined: make(chan struct{}), granted: make(chan struct{}), cancel: cancel, slots: s}
	if due == nil {
		p.join(ctx)
		return p
	}
	go func() {
		_ = await(ctx, due) // join notices the end of ctx
		p.join(ctx)
	}()
	return p
}

// join takes a free slot, or begins to wait for one.
func (p *slotRequest) join(ctx context.Context) {
	defer close(p.joined)
	if ctx.Err() == nil && p.slots.sem.TryAcquire(1) {
		p.slots.note()
		close(p.granted)
		return
	}
	go func() {
		p.err = p.slots.acquire(ctx)
		close(p.granted)
	}()
}

// ready reports whether the slot has been granted.
func (p *slotRequest) ready() bool {
	select {
	case <-p.granted:
		return p.err == nil
	default:
		return false
	}
}

// wait waits for the slot.
func (p *slotRequest) wait() error {
	<-p.granted
	return p.err
}

// leave gives the slot back, or leaves the queue.
func (p *slotRequest) leave() {
	p.cancel()
	if p.wait() == nil {
		p.slots.release()
	}
}
