package raftfsm

import "gavel/raftfsm/build"

// maxElapsedMillis is the most one tick may advance.
const maxElapsedMillis = 60_000

// tick advances farm time and does all that has become due: first for workers, then for builds, in the
// order of deadlines, ties by build id, then for markets, keys and stake.
func (s *State) tick(m *build.Tick) build.Outcome {
	if m.ElapsedMillis < 0 || m.ElapsedMillis > maxElapsedMillis {
		return build.Refuse(build.CodeMalformed, "a tick of %d ms, want 0 to %d", m.ElapsedMillis, maxElapsedMillis)
	}
	s.now += m.ElapsedMillis
	s.wall = m.WallMillis
	s.expireWorkers()
	s.expireBuilds()
	s.expireMarkets()
	s.groupKeys.expire()
	s.expireOldGroups()
	s.participants.payUnbonded()
	s.invitations.forget()
	s.jobs.expire()
	s.orders.expire()
	return build.Outcome{}
}

func (s *State) expireBuilds() {
	for {
		b, ok := s.builds.due()
		if !ok {
			return
		}
		e, done := s.envOf(b)
		b.Expire(e)
		s.changed(b)
		done()
		s.relieve(b)
	}
}

func (s *State) expireMarkets() {
	for {
		k, at := s.markets.next()
		if k == nil || at > s.now {
			return
		}
		pool, _ := s.markets.pool(k.Pool)
		e, done := s.env(pool)
		k.Expire(e)
		e.Touch()
		done()
	}
}

// NextDeadline is the farm time at which something will be due; ok is false
// while nothing is pending, and then no ticks are needed.
func (s *State) NextDeadline() (at int64, ok bool) {
	for _, next := range []func() (int64, bool){
		s.builds.nextDeadline, s.participants.nextUnbonding, s.groupKeys.nextDeadline, s.oldGroups.nextDeadline, s.evidence.epochDeadline, s.markets.nextDeadline, s.jobs.nextDeadline,
		s.attendance.nextDeadline,
	} {
		if t, pending := next(); pending && (!ok || t < at) {
			at, ok = t, true
		}
	}
	return at, ok
}
