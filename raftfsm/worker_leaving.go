package raftfsm

import (
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// applyAttendance applies the commands for workers' arrival and departure. `known` is false for other commands,
// and for all commands before build.RuleAttendance.
func (s *State) applyAttendance(m *build.Command) (out build.Outcome, known bool) {
	if m.Type < build.TypeReusable || m.Type > build.TypeManage || !s.Rules().Has(build.RuleAttendance) {
		return out, false
	}
	switch {
	case m.Type == build.TypeReusable || m.Type == build.TypeManage:
		out = s.applyAdmin(m)
	case m.Type == build.TypeRollCall && s.membership.find(m.Sender) == nil:
		out = build.Refuse(build.CodeNotAllowed, "only a coordinator may do this")
	case m.Type == build.TypeRollCall:
		out = decoded(m, func(c *build.RollCall) build.Outcome { return s.attendance.startRollCall(c, s.LeaseMillis()) })
	case s.participants.peek(m.Sender) == nil:
		out = build.Refuse(build.CodeNotAllowed, "only a registered worker may do this")
	case m.Type == build.TypeArrive:
		out = decoded(m, func(p *build.Arrive) build.Outcome { return s.attendance.arrive(m.Sender, p) })
	default:
		out = decoded(m, func(p *build.Leave) build.Outcome {
			drains, out := s.attendance.leave(m.Sender, p)
			if drains {
				s.hurryFor(m.Sender)
			}
			return out
		})
	}
	return out, true
}

// register registers a worker and marks it as present.
func (s *State) register(id ID, m *build.Register) build.Outcome {
	if out := s.attendance.mayReturn(id); out.Code != build.Done {
		return out
	}
	newcomer := s.participants.peek(id) == nil && s.participants.admitted(id, m.Operator, m.Machine)
	if newcomer {
		if out := s.checkArchitecture(m); out.Code != build.Done {
			return out
		}
	}
	s.adaptPoolProfiles(newcomer) // their time may be over, and then this worker is not among them
	out := s.participants.register(id, m, s.Rules())
	if out.Code == build.Done {
		s.attendance.markPresent(id, true)
		s.profiles.state(id, m.Sandbox)
		s.participants.setRate(id, m.Rate)
		s.adaptPoolProfiles(false)
	}
	return out
}

// markRevokedGone marks a worker as gone after its key was revoked.
func (s *State) markRevokedGone(account ID) {
	if a, ok := s.participants.account(account); ok && a.Role == escrow.Worker && s.Rules().Has(build.RuleAttendance) {
		s.attendance.markGone(account)
	}
}

// manage applies the admin's command to drain or remove a worker. The worker
// keeps its current duties.
func (s *State) manage(m *build.Manage) build.Outcome {
	a, ok := s.participants.account(m.Worker)
	switch {
	case m.Act < build.ManageDrain || m.Act > build.ManageRemove:
		return build.Refuse(build.CodeMalformed, "unknown operation %d on a worker", m.Act)
	case !ok || a.Role != escrow.Worker:
		return build.Refuse(build.CodeUnknownAccount, "there is no such worker (gavel worker list shows the workers)")
	case m.Act == build.ManageRemove && a.Founder:
		return build.Refuse(build.CodeNotAllowed, "%s is in the farm's genesis, so its record cannot be deleted: remove the worker with its own key, drain the worker, or revoke its key", a.Name)
	}
	act := func() build.Outcome {
		if m.Act == build.ManageRemove {
			s.attendance.expire(m.Worker)
		} else {
			s.attendance.change(m.Worker, func(p *Presence) { p.Held = m.Act == build.ManageDrain })
		}
		return build.Outcome{Subject: m.Worker}
	}
	w := s.participants.peek(m.Worker)
	if w == nil || m.Act == build.ManageUndrain {
		return act()
	}
	s.withdrawAsks(w)
	s.hurryFor(w.ID)
	return s.changeOffer(w, act)
}

// hurryFor marks as due all provisional builds in which a worker takes part. Their rebuilds then no longer
// wait for idle time, so a draining worker can leave sooner.
func (s *State) hurryFor(worker ID) {
	for _, b := range slices.Clone(s.builds.underWay()) {
		if b.Terms.Provisional && !b.Due && b.Verdict == 0 && hasPart(b, worker) {
			b.Due = true
			s.changed(b)
		}
	}
}

func hasPart(b *build.Build, worker ID) bool {
	return slices.ContainsFunc(b.Attempts, func(a build.Attempt) bool { return a.Worker == worker && takesPart(&a) })
}

// stopWaitingForGone stops builds from waiting for workers that are gone. It runs at the end of an entry.
//
// In a private pool, a gone worker loses its assignments at once. Other pools fine a worker for an unfinished
// assignment, so there the worker keeps its assignments until they expire, and has time to restart. A worker that
// joined with a reusable invitation and has announced its shutdown loses its assignments at once in every pool.
//
// In all cases, a worker keeps an assignment that no other worker could take over.
func (s *State) stopWaitingForGone() {
	went, anyAway := s.attendance.takeWent()
	if !anyAway {
		return
	}
	s.attendance.drainUnleased()
	var changed []*build.Build
	if went {
		changed = slices.Clone(s.builds.underWay())
	} else {
		for k := range s.touched {
			if k.kind == kindBuild && k.part == build.PartHead && s.builds.liveBuild(k.id) != nil {
				changed = append(changed, s.builds.liveBuild(k.id))
			}
		}
		slices.SortFunc(changed, bySubmission)
	}
	for _, b := range changed {
		pool, _ := s.markets.pool(b.Terms.Pool)
		lost := func(worker ID) bool {
			p := s.attendance.presenceOf(worker)
			return p.Gone && (isPrivate(pool) || p.Goodbye && p.Invitation != ID{})
		}
		for again := slices.ContainsFunc(b.Attempts, func(a build.Attempt) bool { return lost(a.Worker) }); again; {
			e, done := s.envOf(b)
			if again = b.GiveUpOn(e, lost, s.attendance.gone); again {
				s.changed(b)
			}
			done()
		}
	}
}

// Needing counts the builds that still need a draining worker: those that the worker takes part in, and
// those that may still draw the worker. A build of the second kind is not counted if it is in a private
// pool and has enough other eligible workers.
func (s *State) Needing(worker ID) (n int) {
	for _, b := range s.builds.underWay() {
		if hasPart(b, worker) || b.Verdict == 0 && b.State != build.Queued && b.Involves(worker) && !s.hasEnoughStaying(b) {
			n++
		}
	}
	return n
}

// hasEnoughStaying reports whether a build is in a private pool and has enough
// eligible workers that are not leaving.
func (s *State) hasEnoughStaying(b *build.Build) bool {
	if pool, _ := s.markets.pool(b.Terms.Pool); !isPrivate(pool) {
		return false
	}
	staying := map[string]bool{}
	for _, c := range b.Eligible {
		if w := s.participants.peek(c.Worker); w != nil && !w.Absent && !w.Draining {
			staying[c.Domain] = true
		}
	}
	return len(staying) > int(b.Terms.Validators)
}
