package raftfsm

import "gavel/raftfsm/build"

// maxElapsedMillis is how far one tick may advance farm time.
const maxElapsedMillis = 60_000

// tick advances farm time and handles all expired deadlines. It handles workers first, then builds, then
// markets, keys and stake. Builds are handled in order of deadline, with ties broken by build id.
func (s *State) tick(m *build.Tick) build.Outcome {
	if m.ElapsedMillis < 0 || m.ElapsedMillis > maxElapsedMillis {
		return build.Refuse(build.CodeMalformed, "the tick advances farm time by %d ms, want 0 to %d", m.ElapsedMillis, maxElapsedMillis)
	}
	guarded := s.Rules().Has(build.RuleJumpsEndNothing)
	if m.DoubtMillis != 0 && !guarded {
		return build.Refuse(build.CodeMalformed, "a tick has no doubt before rules %d", build.RuleJumpsEndNothing.Since())
	}
	back := m.WallMillis < s.wall
	s.now += m.ElapsedMillis
	s.wall = m.WallMillis
	if back && guarded {
		s.jobs.shortenGrace()
	}
	// Commands are refused by s.wall. Records are removed by the wall time that has surely passed.
	passed := s.wall - m.DoubtMillis
	s.expireWorkers()
	s.attendance.dropInvitations(func(id ID, v *build.JoinInvitation) bool { return s.admitsAt(passed, id, v) })
	s.expireBuilds()
	s.expireMarkets()
	s.groupKeys.expire()
	s.expireOldGroups()
	s.participants.payUnbonded()
	s.invitations.dropExpired(passed)
	s.jobs.expire(s.wall - m.RecentDoubtMillis)
	s.orders.expire(passed)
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
		s.reassignFromAbsent(b)
	}
}

func (s *State) expireMarkets() {
	for {
		k, at := s.markets.nextDue()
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

// NextDeadline returns the farm time of the next deadline. ok is false if there
// is none, and then no ticks are needed.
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
