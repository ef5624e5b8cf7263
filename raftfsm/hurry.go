package raftfsm

import (
	"slices"

	"gavel/raftfsm/build"
)

// hurry makes a provisional build due, or all of the sender's. It changes no other build.
func (s *State) hurry(sender ID, m *build.Hurry) build.Outcome {
	var asked []*build.Build
	if m.Build == (ID{}) {
		asked = slices.DeleteFunc(s.builds.liveInOrder(), func(b *build.Build) bool { return b.Requester != sender })
	} else if b, ok := s.builds.build(m.Build); !ok {
		return build.Refuse(build.CodeUnknownBuild, "no such build here, or it settled long ago")
	} else if b.Requester != sender && shareIndex(s.membership.present(), sender) == 0 {
		return build.Refuse(build.CodeNotAllowed, "only its requester or a coordinator may hurry a build")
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

// callRebuilds makes the rebuilds of due builds ordinary assignments, oldest first. A worker gets one more than it
// has slots: so it always has a next one and takes no first run, and the rest cost no heartbeats yet. An absent
// worker gets all, so that they lapse together.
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

// relieve gives away the deferred assignments of the workers that have fallen silent in b.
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

// assignBacklog lists a worker's oldest deferred assignments, and the resting builds whose results it must keep.
// It lists enough that the worker need not wait for the next message. One that is listed stays listed until it
// ends, because newer ones come behind it.
func (s *State) assignBacklog(out *Assignments, w *build.Worker) {
	has := s.builds.backlogOf(w.ID)
	for _, r := range has.deferred[:min(len(has.deferred), 2*int(w.Slots))] {
		out.Leases = append(out.Leases, s.lease(r.of, r.assignment()))
	}
	for _, b := range has.resting {
		out.Busy = append(out.Busy, b.ID)
	}
}
