package consensus

import (
	"context"
	"sync"
	"time"

	"gavel/raftfsm/build"
)

// ticker advances farm time while this node leads and the state waits for a time. It
// measures with the monotonic clock, so a wrong or corrected wall clock has no effect. Time
// without a leader is not counted.
//
// Each tick is an entry on every disk, so ticks come only where they matter: at a deadline, before
// commands, and after lazyTicks intervals without either.
type ticker struct {
	interval time.Duration
	pending  func() bool
	due      func() time.Duration // farm time until the next deadline; nil counts as 0
	paused   func() bool          // may be nil
	changed  func() <-chan struct{}
	leading  <-chan bool // receives true or false when this node gains or loses the lead
	propose  func(build.Tick) error

	mu   sync.Mutex // guards what follows
	last time.Time  // up to which ticks have counted; zero during a pause, when a tick adds no time
	sent time.Time  // of the last tick
}

// run sends ticks until ctx ends.
func (t *ticker) run(ctx context.Context) {
	leads := false
	timer := time.NewTimer(0)
	defer timer.Stop()
	var next time.Time // earliest time of the next tick
	for {
		changed := t.changed() // must be called before pending, so that no change is missed
		timer.Stop()
		if !leads || !t.pending() {
			t.pause()
		} else if wait := max(time.Until(next), t.untilNext()); wait > 0 {
			timer.Reset(wait)
		} else {
			next = time.Now().Add(t.interval)
			if t.propose(t.take(true)) != nil {
				t.lost() // this node is losing the lead; if it leads again later, the time between is not counted
			}
			timer.Reset(0)
		}
		select {
		case leads = <-t.leading:
			t.pause()
		case <-changed:
		case <-timer.C:
		case <-ctx.Done():
			return
		}
	}
}

func (t *ticker) pause() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.last = time.Time{}
}

// untilNext returns how long the next tick can wait if no command comes.
func (t *ticker) untilNext() time.Duration {
	gap := t.interval
	if t.due != nil && (t.paused == nil || !t.paused()) { // the tick after an outage counts all of its gap
		gap = max(t.interval, min(t.due(), lazyTicks*t.interval, maxTickMillis*time.Millisecond/2))
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.last.IsZero() {
		return 0
	}
	return time.Until(t.last.Add(gap))
}

// stale reports whether commands need a tick before them, and how old the last one is. During a pause a tick adds no
// farm time, and only updates the wall time that the state records for them.
func (t *ticker) stale() (stale bool, age time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	age = time.Since(t.sent)
	return age > clockAge || !t.last.IsZero() && age >= t.interval, age
}

// take returns a tick for the time since the last one, which the caller must propose. If resume is set, it ends a
// pause.
func (t *ticker) take(resume bool) build.Tick {
	stands := t.paused != nil && t.paused()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sent = time.Now()
	tick := build.Tick{WallMillis: t.sent.UnixMilli()}
	switch {
	case !t.last.IsZero() && !stands:
		// Only whole milliseconds are added; the rest counts for the next tick.
		elapsed := t.sent.Sub(t.last).Milliseconds()
		t.last = t.last.Add(time.Duration(elapsed) * time.Millisecond)
		tick.ElapsedMillis = min(elapsed, maxTickMillis)
	case !t.last.IsZero() || resume:
		t.last = t.sent
	}
	return tick
}

// lost notes that a tick may not have been applied, so that the next commands get another.
func (t *ticker) lost() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.last, t.sent = time.Time{}, time.Time{}
}
