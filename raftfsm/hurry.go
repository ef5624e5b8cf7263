package raftfsm

import (
	"slices"

	"gavel/raftfsm/build"
)

// hurry marks a provisional build as due, so that its rebuilds no longer wait for idle time. If m.Build is
// zero, hurry marks all provisional builds of the sender. It ignores builds that are not provisional.
func (s *State) hurry(sender ID, m *build.Hurry) build.Outcome {
	var asked []*build.Build
	if m.Build == (ID{}) {
		asked = slices.DeleteFunc(s.builds.liveInOrder(), func(b *build.Build) bool { return b.Requester != sender })
	} else if b, ok := s.builds.build(m.Build); !ok {
		return build.Refuse(build.CodeUnknownBuild, "the farm has no such build, or the build settled long ago")
	} else if b.Requester != sender && shareIndex(s.membership.present(), sender) == 0 {
		return build.Refuse(build.CodeNotAllowed, "only the build's requester or a coordinator may hurry a build")
	} else {
		asked = append(asked, b)
	}
	for _, b := range asked {
		if b.Terms.Provisional && !b.Due && b.Verdict == 0 {
			b.Due = true
			s.changed(b)
		}
	}
	return build.Outcome{Subject: m.Build}
}

// callRebuilds turns the deferred rebuilds of due builds into ordinary assignments, oldest first. A worker
// gets at most one such assignment per slot, plus one. The extra one is ready when a slot becomes free, so
// the worker does not start a new build instead. The other rebuilds stay deferred, and so need no
// heartbeats yet. An absent worker gets all its due rebuilds at once, so that they time out together.
func (s *State) callRebuilds() {
	if !s.builds.anyDue() {
		return
	}
	for _, w := range s.participants.everyWorker() {
		for has := s.builds.backlogOf(w.ID); has.due > 0 && (w.Absent || has.called <= int(w.Slots)); has = s.builds.backlogOf(w.ID) {
			r := has.deferred[slices.IndexFunc(has.deferred, func(r rebuild) bool { return r.of.Due })]
			e, done := s.envOf(r.of)
			r.of.Undefer(e, r.assignment())
			s.changed(r.of)
			done()
		}
	}
}

// relieve finds the workers that have stopped responding in b and are now absent. It tries to give all
// their deferred assignments, in any build, to other workers.
func (s *State) relieve(b *build.Build) {
	for i := range b.Attempts {
		a := &b.Attempts[i]
		if a.State != build.AttemptSilent || !s.participants.peek(a.Worker).Absent {
			continue
		}
		for _, r := range slices.Clone(s.builds.backlogOf(a.Worker).deferred) {
			e, done := s.envOf(r.of)
			if r.of.Reassign(e, r.assignment()) {
				s.changed(r.of)
			}
			done()
		}
	}
}

// assignBacklog adds a worker's oldest deferred assignments to out.Leases. It adds two per slot, so that
// the worker can start the next one without waiting for a new message. A listed assignment stays listed
// until it ends, because newer assignments go to the back of the backlog.
//
// assignBacklog also adds to out.Busy the worker's builds that only wait for deferred assignments. The
// worker must keep its results for those builds.
func (s *State) assignBacklog(out *Assignments, w *build.Worker) {
	has := s.builds.backlogOf(w.ID)
	for _, r := range has.deferred[:min(len(has.deferred), 2*int(w.Slots))] {
		out.Leases = append(out.Leases, s.lease(r.of, r.assignment()))
	}
	for _, b := range has.resting {
		out.Busy = append(out.Busy, b.ID)
	}
}
