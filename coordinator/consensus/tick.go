package consensus

import (
	"context"
	"sync"
	"time"

	"gavel/coordinator/farmclock"
	"gavel/raftfsm/build"
)

// ticker advances farm time while this node leads and the state has a pending deadline. It measures
// with the monotonic clock, so a wrong or corrected wall clock has no effect. Time without a leader is
// not counted.
//
// Each tick writes an entry to every node's disk, and stays in the public log. So the ticker counts time in
// memory, and sends a tick only at a deadline, before commands, or after the gap that untilNext gives.
type ticker struct {
	interval time.Duration
	pending  func() bool
	due      func() time.Duration                // farm time until the next deadline; nil counts as 0
	paused   func(unwritten time.Duration) bool  // may be nil
	doubt    func() (millis, recentMillis int64) // may be nil
	changed  func() <-chan struct{}
	leading  <-chan bool // receives true or false when this node gains or loses the lead
	propose  func(build.Tick) error
	// flush asks the loop that batches commands to create and propose a tick (a command that advances farm time). A tick
	// that adds a long time is sent through that loop, so that no other command can overtake the tick.
	flush func(context.Context)

	mu      sync.Mutex    // guards the fields below
	last    time.Time     // time is counted up to this moment; zero while the ticker is paused
	owed    time.Duration // counted, and in no tick yet
	skipped time.Duration // not counted since the last tick
	sent    time.Time     // when the last tick was sent
}

// run sends ticks until ctx ends.
func (t *ticker) run(ctx context.Context) {
	leads := false
	timer := time.NewTimer(0)
	defer timer.Stop()
	var next, elected time.Time // earliest time of the next tick, and start of this node's lead
	for {
		changed := t.changed() // must be called before pending, so that no change is missed
		timer.Stop()
		if !leads || !t.pending() {
			t.pause()
		} else if wait := max(time.Until(next), t.untilNext(elected)); wait > 0 {
			timer.Reset(min(wait, maxStep/2))
		} else {
			next = time.Now().Add(t.interval)
			if t.behind() {
				t.flush(ctx)
			} else if t.propose(t.nextTick(true)) != nil {
				t.markLost() // this node is losing the lead; if it leads again later, the time between is not counted
			}
			timer.Reset(0)
		}
		select {
		case leads = <-t.leading:
			elected = time.Now()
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
	t.last, t.owed = time.Time{}, 0
}

// accumulate adds the time since its last call to t.owed, the farm time that no tick has recorded yet. It adds nothing while
// farm time is paused. The caller must hold t.mu.
func (t *ticker) accumulate(stands bool) {
	if t.last.IsZero() {
		return
	}
	passed := time.Since(t.last)
	step := min(passed, maxStep)
	if stands {
		step = 0
	}
	t.last, t.owed, t.skipped = t.last.Add(passed), t.owed+step, t.skipped+passed-step
}

// stands reports whether farm time is paused.
func (t *ticker) stands() bool {
	t.mu.Lock()
	unwritten := t.owed
	if !t.last.IsZero() {
		unwritten += min(time.Since(t.last), maxStep)
	}
	t.mu.Unlock()
	return t.paused != nil && t.paused(unwritten)
}

// untilNext updates the elapsed time, and returns how long the next tick can be delayed if no command arrives.
func (t *ticker) untilNext(elected time.Time) time.Duration {
	var due time.Duration
	if t.due != nil {
		due = t.due()
	}
	stands := t.stands()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.accumulate(stands)
	switch {
	case t.last.IsZero():
		return 0
	case stands || t.skipped > farmclock.Near: // without a tick, coordinators would estimate that farm time goes on
		return time.Until(t.sent.Add(t.interval))
	case due <= farmclock.Near:
		return max(t.interval, min(due, lazyTicks*t.interval, maxStep/2)) - t.owed
	}
	return min(due, max(minQuiet, t.sent.Sub(elected)), maxQuiet) - t.owed
}

// untilDue returns the real time until the next deadline of the state.
func (t *ticker) untilDue() time.Duration {
	if t.due == nil {
		return 0
	}
	due := t.due()
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.last.IsZero() {
		return due
	}
	return due - t.owed - time.Since(t.last)
}

// behind reports whether more than maxStep of farm time is not yet recorded by a tick, as happens after an idle period.
func (t *ticker) behind() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.owed > maxStep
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

// nextTick returns a tick that covers the time since the previous tick. The caller must propose the new tick. If
// resume is true, the tick ends a pause.
func (t *ticker) nextTick(resume bool) (tick build.Tick) {
	if t.doubt != nil { // after the clock is read and mu is free, so that the doubt covers a jump in between
		defer func() { tick.DoubtMillis, tick.RecentDoubtMillis = t.doubt() }()
	}
	stands := t.stands()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.accumulate(stands)
	t.sent = time.Now()
	if resume && t.last.IsZero() {
		t.last = t.sent
	}
	tick.WallMillis, tick.ElapsedMillis = t.sent.UnixMilli(), min(t.owed.Milliseconds(), build.MaxBatch*maxTickMillis)
	t.owed, t.skipped = t.owed%time.Millisecond, 0 // the rest of a millisecond counts for the next tick
	return tick
}

// markLost records that a tick may not have been applied, so that a new tick is proposed before the
// next commands.
func (t *ticker) markLost() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.last, t.sent, t.owed = time.Time{}, time.Time{}, 0
}

// splitTick divides a tick into ticks of at most maxTickMillis each, as the rules require. The caller proposes them in one
// Raft entry.
func splitTick(t build.Tick) (parts []build.Tick) {
	for part := t; ; t.ElapsedMillis -= part.ElapsedMillis {
		part.ElapsedMillis = min(t.ElapsedMillis, maxTickMillis)
		parts = append(parts, part)
		if part == t {
			return parts
		}
	}
}
