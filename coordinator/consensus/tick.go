package consensus

import (
	"context"
	"sync"
	"time"

	"gavel/raftfsm/build"
)

// ticker advances farm time while this node leads and the state has a pending deadline. It measures
// with the monotonic clock, so a wrong or corrected wall clock has no effect. Time without a leader is
// not counted.
//
// Each tick writes an entry to every node's disk. So the ticker sends one only at a deadline, before
// commands, or after lazyTicks intervals with no deadline and no command.
type ticker struct {
	interval time.Duration
	pending  func() bool
	due      func() time.Duration                // farm time until the next deadline; nil counts as 0
	paused   func() bool                         // may be nil
	doubt    func() (millis, recentMillis int64) // may be nil
	changed  func() <-chan struct{}
	leading  <-chan bool // receives true or false when this node gains or loses the lead
	propose  func(build.Tick) error

	mu   sync.Mutex // guards the fields below
	last time.Time  // ticks have added the elapsed time up to this moment; zero while the ticker is paused
	sent time.Time  // when the last tick was sent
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
				t.markLost() // this node is losing the lead; if it leads again later, the time between is not counted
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
	if t.due != nil && (t.paused == nil || !t.paused()) { // keep the gap short during an outage, because the first tick afterwards adds the whole gap to farm time
		gap = max(t.interval, min(t.due(), lazyTicks*t.interval, maxTickMillis*time.Millisecond/2))
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.last.IsZero() {
		return 0
	}
	return time.Until(t.last.Add(gap))
}

// stale reports whether a tick must be proposed before the next commands, and returns the age of the last
// tick. While the ticker is paused, such a tick adds no farm time. It only updates the wall-clock time
// that the state records for the commands.
func (t *ticker) stale() (stale bool, age time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	age = max(time.Since(t.sent), time.Since(t.sent.Round(0))) // wall time goes on while the machine sleeps
	return age > clockAge || !t.last.IsZero() && age >= t.interval, age
}

// take returns a tick that covers the time since the previous tick. The caller must propose the new tick. If
// resume is true, the tick ends a pause.
func (t *ticker) take(resume bool) (tick build.Tick) {
	if t.doubt != nil { // after the clock is read and mu is free, so that the doubt covers a jump in between
		defer func() { tick.DoubtMillis, tick.RecentDoubtMillis = t.doubt() }()
	}
	stands := t.paused != nil && t.paused()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sent = time.Now()
	tick.WallMillis = t.sent.UnixMilli()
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

// markLost records that a tick may not have been applied, so that a new tick is proposed before the
// next commands.
func (t *ticker) markLost() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.last, t.sent = time.Time{}, time.Time{}
}
