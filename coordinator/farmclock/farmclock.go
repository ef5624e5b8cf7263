// Package farmclock estimates farm time between ticks. While every deadline is far, the leader counts time without
// writing it, so the time in the farm state lags by up to hours. The package also decides when farm time stands still
// because the workers cannot be heard. It never changes the farm state.
package farmclock

import (
	"sync/atomic"
	"time"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// Near is the threshold for regular ticks: the leader sends them once the next deadline is at most this far away.
const Near = 10 * time.Second

// Due returns how much farm time may pass before the state needs a tick, the command that advances farm time. pending
// is false if the state needs no tick.
//
// Normally that is the time until the next deadline. But some things depend on a build's age without having a deadline,
// such as when the build is dispatched and how its wait is explained. So while there are live builds, Due returns at
// most half the age of the youngest, or Near if that is longer.
func Due(s *raftfsm.State) (left time.Duration, pending bool) {
	at, pending := s.NextDeadline()
	millis := min(at-s.Now(), (24 * time.Hour).Milliseconds())
	if !s.Rules().Has(build.RuleQuietTime) { // a coordinator of an earlier release reports only the written time
		millis = min(millis, Near.Milliseconds())
	}
	if pending && millis > Near.Milliseconds() {
		for _, b := range s.Live() {
			millis = min(millis, max(Near.Milliseconds(), (s.Now()-b.SubmittedAt)/2))
		}
	}
	return time.Duration(millis) * time.Millisecond, pending
}

// Clock estimates the current farm time from the entries that one coordinator applies. A nil Clock returns the time
// stored in the state.
type Clock struct {
	// Led reports whether the farm has a leader. Farm time stands still without one.
	Led     func() bool
	applied atomic.Pointer[time.Time]
}

// Applied records that an entry was applied. Call it under the state's lock.
func (c *Clock) Applied() { c.applied.Store(new(time.Now())) }

// Now returns the farm time that a command would see now. Use it for expiries, deadlines and ages.
func (c *Clock) Now(s *raftfsm.State) int64 { return s.Now() + c.UnwrittenMillis(s) }

// UnwrittenMillis estimates how far the farm time in state s lags behind the leader's count. On an idle farm the leader
// counts time without writing it to Raft's log. It writes the count just before the next entry. So the lag is the time
// since the last entry was applied.
func (c *Clock) UnwrittenMillis(s *raftfsm.State) int64 {
	if c == nil || c.applied.Load() == nil {
		return 0
	}
	quiet := time.Since(*c.applied.Load())
	if quiet < time.Second {
		return 0
	}
	if left, pending := Due(s); pending && left > Near && c.Led() {
		return min(quiet, left).Milliseconds()
	}
	return 0
}
