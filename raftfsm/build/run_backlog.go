package build

import (
	"slices"

	"gavel/raftfsm/wire"
)

// The requester of a provisional build has its result already, so the validators may wait for idle time (RuleIdleRebuilds).
// Such a deferred assignment does not engage its worker and has no lease. Its BoundUntil is the farm time at which its build
// becomes due. docs/spec/PROTOCOL.md, 7.6, has the reasons.

// deferLast defers the attempt that was just assigned, if it may wait and the backlog has room. Whatever follows
// the first openings is a dispute, and never waits.
func (b *Build) deferLast(e *Env) bool {
	a := &b.Attempts[len(b.Attempts)-1]
	if !b.rebuilds(a) || b.Builder().State != AttemptCommitted || e.Defer == nil {
		return false
	}
	due, ok := e.Defer(a.Worker)
	if ok {
		a.Deferred, a.BoundUntil = true, due
	}
	return ok
}

// rebuilds says that an attempt is a validator's first run of a provisional build.
func (b *Build) rebuilds(a *Attempt) bool {
	return b.Terms.Provisional && a.Round == RoundFirst && a.Seat > 0
}

// Undefer makes a deferred assignment an ordinary one, as if it were given now. It leaves any other as it is.
func (b *Build) Undefer(e *Env, a *Attempt) {
	if a.Deferred {
		a.Deferred = false
		b.engage(e, a)
	}
}

// Reassign gives a deferred assignment of a silent worker to the next name. It returns false and changes nothing
// if no name is left: the worker may come back before anybody waits.
func (b *Build) Reassign(e *Env, a *Attempt) bool {
	present := func(c Candidate) bool { w := e.Peek(c.Worker); return w != nil && !w.Absent }
	if !slices.ContainsFunc(b.Names[b.NextName:], present) && (!b.mayBeShortlisted(e) || len(b.newcomers(e, a.Round, a)) == 0) {
		return false
	}
	b.lapse(e, a)
	return true
}

// deadline is when an attempt lapses, or makes its build due. It is 0 for neither.
func (b *Build) deadline(a *Attempt) int64 {
	switch {
	case !a.Active(), a.Deferred && b.Due:
		return 0
	case a.Deferred:
		return a.BoundUntil
	}
	return min(a.LeaseUntil, a.BoundUntil)
}

func (b *Build) codeDeferral(c *wire.Coder) {
	if !b.Terms.Provisional {
		return
	}
	c.Bool(&b.Due)
	for i := range b.Attempts {
		c.Bool(&b.Attempts[i].Deferred)
	}
}
