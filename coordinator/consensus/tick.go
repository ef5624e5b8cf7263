package consensus

import (
	"context"
	"time"

	"gavel/raftfsm/build"
)

// ticker advances farm time while this node leads and the state waits for a time. It
// measures with the monotonic clock, so a wrong or corrected wall clock has no effect. Time
// without a leader is not counted.
type ticker struct {
	interval time.Duration
	pending  func() bool
	paused   func() bool // may be nil
	changed  func() <-chan struct{}
	leading  <-chan bool // receives true or false when this node gains or loses the lead
	propose  func(build.Tick) error
}

// run sends ticks until ctx ends. Only one goroutine may use t.
func (t *ticker) run(ctx context.Context) {
	var (
		leads bool
		last  time.Time // time of the last tick; zero after a pause, when the next tick adds no time
		next  time.Time // earliest time of the next tick
	)
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		changed := t.changed() // must be called before pending, so that no change is missed
		active := leads && t.pending()
		wait := time.Until(next)
		if active && wait <= 0 {
			last, next = t.tick(last)
			select { // check these even if each tick takes longer than the interval
			case leads = <-t.leading:
				last = time.Time{}
			case <-ctx.Done():
				return
			default:
			}
			continue
		}
		timer.Stop()
		if active {
			timer.Reset(wait)
		} else {
			last = time.Time{}
		}
		select {
		case leads = <-t.leading:
			last = time.Time{}
		case <-changed:
		case <-timer.C:
		case <-ctx.Done():
			return
		}
	}
}

// tick proposes one tick. It returns the time of this tick, or zero if it failed, and the
// earliest time of the next.
func (t *ticker) tick(last time.Time) (newLast, next time.Time) {
	now := time.Now()
	tick := build.Tick{WallMillis: now.UnixMilli()}
	if !last.IsZero() && (t.paused == nil || !t.paused()) {
		// Only whole milliseconds are added; the rest counts for the next tick.
		tick.ElapsedMillis = now.Sub(last).Milliseconds()
		now = last.Add(time.Duration(tick.ElapsedMillis) * time.Millisecond)
		tick.ElapsedMillis = min(tick.ElapsedMillis, maxTickMillis)
	}
	next = now.Add(t.interval)
	if err := t.propose(tick); err != nil {
		// This node is losing the lead. If it leads again later, the time between is not
		// counted.
		return time.Time{}, next
	}
	return now, next
}
