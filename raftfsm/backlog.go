package raftfsm

import (
	"cmp"
	"slices"

	"gavel/raftfsm/build"
)

// Bounds of the backlog: the deferred assignments of build.RuleIdleRebuilds.
const (
	// backlogMillis is how long a rebuild waits for idle time. Most of Bazel's builds end sooner, and a forged
	// result is in use no longer than this.
	backlogMillis = 5 * 60_000
	// backlogEach is how many deferred assignments one worker may have. It is enough for 500 builds on four
	// workers, and keeps the list of a worker's builds, which each of its messages has, to some 12 KiB.
	backlogEach = 256
	// backlogBuilds is how many builds may have one. The rest of MaxUnderWay is left for first runs.
	backlogBuilds = 8192
)

// backlog indexes the rebuilds of provisional builds by worker. It is derived from the builds. An entry costs as
// much as the builds that it changes, however many wait.
type backlog struct {
	workers  map[ID]*workerBacklog
	noted    map[ID]backlogNote // what each build has added
	deferred int                // builds with a deferred assignment
	due      int                // of those, how many somebody waits for
}

// workerBacklog is one worker's part.
type workerBacklog struct {
	deferred []rebuild      // oldest first
	due      int            // of those, how many somebody waits for
	called   int            // rebuilds that are ordinary assignments now
	resting  []*build.Build // resting builds in which it takes part, in order of submission
}

// rebuild is a deferred assignment.
type rebuild struct {
	of      *build.Build
	attempt int
	worker  ID
	until   int64 // the attempt's BoundUntil, which differs from that of the worker's others
}

func (r rebuild) assignment() *build.Attempt { return &r.of.Attempts[r.attempt] }

// backlogNote is what a build adds to the backlog.
type backlogNote struct {
	deferred []rebuild
	due      bool
	called   []ID // workers
	resting  []ID // the workers that take part, if the build rests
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

// set notes a build's present state. It reports whether the build rests: it only waits for deferred assignments,
// and asks nothing of the coordinators.
func (l *backlog) set(b *build.Build) (rests bool) {
	if !b.Terms.Provisional {
		return false
	}
	l.count(b, l.noted[b.ID], -1)
	delete(l.noted, b.ID)
	n := noteOf(b)
	if len(n.deferred)+len(n.called) > 0 {
		l.noted[b.ID] = n
		l.count(b, n, +1)
	}
	return n.resting != nil
}

// count adds a note to the workers' parts, or with a sign of -1 takes it out.
func (l *backlog) count(b *build.Build, n backlogNote, sign int) {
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
		w.resting = listed(w.resting, b, sign > 0)
	}
}

func (l *backlog) edit(worker ID) *workerBacklog {
	if l.workers[worker] == nil {
		l.workers[worker] = new(workerBacklog)
	}
	return l.workers[worker]
}

// anyDue says that somebody waits for some deferred assignment.
func (bs *builds) anyDue() bool { return bs.backlog.due > 0 }

// backlogOf returns a worker's part for reading. The next change of a build changes its lists.
func (bs *builds) backlogOf(worker ID) workerBacklog {
	if w := bs.backlog.workers[worker]; w != nil {
		return *w
	}
	return workerBacklog{}
}

// room returns until when one more assignment of a worker may wait, or false if the backlog is full. The time is
// later than that of the worker's others, so that it orders them.
func (bs *builds) room(worker ID) (until int64, ok bool) {
	have := bs.backlogOf(worker).deferred
	until = bs.now + backlogMillis
	if len(have) > 0 {
		until = max(until, have[len(have)-1].until+1)
	}
	return until, len(have) < backlogEach && bs.backlog.deferred < backlogBuilds
}

// Backlog is how many rebuilds wait for idle time at a worker, and for how many of those somebody waits.
func (s *State) Backlog(worker ID) (deferred, due int) {
	w := s.builds.backlogOf(worker)
	return len(w.deferred), w.due
}
