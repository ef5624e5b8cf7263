package raftfsm

import (
	"cmp"
	"slices"

	"gavel/raftfsm/build"
)

// These constants limit the backlog. Under build.RuleIdleRebuilds, the backlog holds the rebuilds that
// wait until their workers are idle. Such rebuilds are called deferred assignments.
const (
	// backlogMillis is how long a rebuild may wait for its worker to become idle. Most Bazel builds end
	// sooner. A forged provisional result stays in use until it is rebuilt, so this time also limits that
	// exposure.
	backlogMillis = 5 * 60_000
	// backlogEach is how many deferred assignments one worker may have. It is enough for 500 builds on four
	// workers. Each message to a worker lists the worker's builds, and this limit keeps the list to about 12
	// KiB.
	backlogEach = 256
	// backlogBuilds is the maximum number of builds with a deferred assignment. It is well below MaxUnderWay,
	// so that a full backlog leaves room for new builds.
	backlogBuilds = 8192
)

// backlog is an index, by worker, of the rebuilds of provisional builds, whose requesters get an answer before the
// verdict. It is derived from the builds. The cost of a Raft entry depends only on the builds that the entry changes,
// not on the size of the backlog.
type backlog struct {
	workers  map[ID]*workerBacklog
	noted    map[ID]backlogNote // each build's contribution to the backlog
	deferred int                // number of builds with a deferred assignment
	due      int                // how many of those builds are due, and so no longer wait for idle time
}

// workerBacklog is one worker's part of the backlog of rebuilds that wait for idle time.
type workerBacklog struct {
	deferred []rebuild      // oldest first
	due      int            // how many deferred rebuilds belong to due builds
	called   int            // number of rebuilds that are no longer deferred, and are ordinary assignments
	resting  []*build.Build // the worker's builds that only wait for deferred assignments, in order of submission
}

// rebuild is a validator's assignment that is deferred until its worker is idle.
type rebuild struct {
	of      *build.Build
	attempt int
	worker  ID
	until   int64 // the attempt's BoundUntil; unique among the worker's rebuilds
}

func (r rebuild) assignment() *build.Attempt { return &r.of.Attempts[r.attempt] }

// backlogNote records one build's entries in the backlog of deferred rebuilds, so that they can be removed when the
// build changes.
type backlogNote struct {
	deferred []rebuild
	due      bool
	called   []ID // workers whose rebuilds are ordinary assignments now
	resting  []ID // the build's workers, if the build only waits for deferred assignments
}

func noteOf(b *build.Build) (n backlogNote) {
	n.due = b.Due
	var parties []ID
	for i := range b.Attempts {
		switch a := &b.Attempts[i]; {
		case a.Deferred:
			n.deferred = append(n.deferred, rebuild{b, i, a.Worker, a.BoundUntil})
		case a.Active() && a.Round == build.RoundFirst && a.Seat > 0:
			n.called = append(n.called, a.Worker)
		}
		if takesPart(&b.Attempts[i]) {
			parties = append(parties, b.Attempts[i].Worker)
		}
	}
	if len(n.deferred) > 0 && len(n.called) == 0 {
		n.resting = parties
	}
	return n
}

// set updates the backlog for a build and reports whether the build is resting. A resting build only waits
// for deferred assignments, and needs nothing from the coordinators.
func (l *backlog) set(b *build.Build) (rests bool) {
	if !b.Terms.Provisional {
		return false
	}
	l.applyNote(b, l.noted[b.ID], -1)
	delete(l.noted, b.ID)
	n := noteOf(b)
	if len(n.deferred)+len(n.called) > 0 {
		l.noted[b.ID] = n
		l.applyNote(b, n, +1)
	}
	return n.resting != nil
}

// applyNote updates the workers' lists of postponed validation runs with the runs of build b, which n describes. A sign
// of +1 adds these runs, and a sign of -1 removes them.
func (l *backlog) applyNote(b *build.Build, n backlogNote, sign int) {
	if len(n.deferred) > 0 {
		l.deferred += sign
		if n.due {
			l.due += sign
		}
	}
	for _, r := range n.deferred {
		w := l.edit(r.worker)
		at, _ := slices.BinarySearchFunc(w.deferred, r, func(a, b rebuild) int { return cmp.Compare(a.until, b.until) })
		if sign > 0 {
			w.deferred = slices.Insert(w.deferred, at, r)
		} else {
			w.deferred = slices.Delete(w.deferred, at, at+1)
		}
		if n.due {
			w.due += sign
		}
	}
	for _, id := range n.called {
		l.edit(id).called += sign
	}
	for _, id := range n.resting {
		w := l.edit(id)
		w.resting = setListed(w.resting, b, sign > 0)
	}
}

func (l *backlog) edit(worker ID) *workerBacklog {
	if l.workers[worker] == nil {
		l.workers[worker] = new(workerBacklog)
	}
	return l.workers[worker]
}

// anyDue reports whether any build with a deferred rebuild is due, which means that its rebuilds must no longer wait
// for idle time.
func (bs *builds) anyDue() bool { return bs.backlog.due > 0 }

// backlogOf returns a worker's backlog for reading. Its lists are valid only
// until a build changes.
func (bs *builds) backlogOf(worker ID) workerBacklog {
	if w := bs.backlog.workers[worker]; w != nil {
		return *w
	}
	return workerBacklog{}
}

// nextDeferralDeadline returns the deadline for a worker's next deferred assignment, or false if the backlog is full. The
// deadline is later than the worker's other deadlines, so that sorting by deadline keeps the order of
// arrival.
func (bs *builds) nextDeferralDeadline(worker ID) (until int64, ok bool) {
	have := bs.backlogOf(worker).deferred
	until = bs.now + backlogMillis
	if len(have) > 0 {
		until = max(until, have[len(have)-1].until+1)
	}
	return until, len(have) < backlogEach && bs.backlog.deferred < backlogBuilds
}

// Backlog returns how many of a worker's rebuilds are deferred until it is idle. due is how many of these rebuilds
// belong to builds that should not wait any longer.
func (s *State) Backlog(worker ID) (deferred, due int) {
	w := s.builds.backlogOf(worker)
	return len(w.deferred), w.due
}

// hurry marks a provisional build as due, so that its rebuilds no longer wait until workers are idle. If m.Build is
// zero, hurry marks all provisional builds of the sender. It ignores builds that are not provisional.
func (s *State) hurry(sender ID, m *build.Hurry) build.Outcome {
	var asked []*build.Build
	if m.Build == (ID{}) {
		asked = slices.DeleteFunc(s.builds.liveInOrder(), func(b *build.Build) bool { return b.Requester != sender })
	} else if b, ok := s.builds.build(m.Build); !ok {
		return build.Refuse(build.CodeUnknownBuild, "the farm has no such build, or the build settled long ago")
	} else if b.Requester != sender && shareIndex(s.membership.currentMembers(), sender) == 0 {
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

// activateDueRebuilds makes workers start the validation runs that had been put off until they were idle, once these
// runs may wait no longer. It turns such runs into ordinary assignments, oldest first.
//
// A worker gets as many of them as it can run at once, plus one. The extra one is ready when a run ends, so that the
// worker does not start a new build instead. The other runs keep waiting, and need no heartbeats yet. An absent worker
// gets all of its runs at once, so that they time out together.
func (s *State) activateDueRebuilds() {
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

// reassignFromAbsent finds the workers that have stopped responding in b and are now absent. It tries to give all
// their deferred assignments, in any build, to other workers.
func (s *State) reassignFromAbsent(b *build.Build) {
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
