package build

import (
	"slices"

	"gavel/raftfsm/wire"
)

// The requester of a provisional build has its result already, so the validators may wait for idle time (RuleIdleRebuilds).
// Such a deferred assignment does not engage its worker and has no lease. Its BoundUntil is the farm time at which its build
// becomes due. docs/spec/PROTOCOL.md, 7.6, has the reasons.

// deferLast lets the attempt that was just assigned wait until its worker is idle, if the attempt may wait and the
// backlog has room. It reports whether it did so. An attempt that is assigned after the first results were revealed is
// part of a dispute, and never waits.
func (b *Build) deferLast(e *Env) bool {
	a := &b.Attempts[len(b.Attempts)-1]
	if !b.isProvisionalRebuild(a) || b.Builder().State != AttemptCommitted || e.Defer == nil {
		return false
	}
	due, ok := e.Defer(a.Worker)
	if ok {
		a.Deferred, a.BoundUntil = true, due
	}
	return ok
}

// isProvisionalRebuild reports whether a is a validator's first run of a provisional build, whose requester gets an answer before
// the verdict.
func (b *Build) isProvisionalRebuild(a *Attempt) bool {
	return b.Terms.Provisional && a.Round == RoundFirst && a.Seat > 0
}

// Undefer turns an assignment that waits for idle time into an ordinary one, as if it were assigned now. It does
// nothing for an assignment that is not deferred.
func (b *Build) Undefer(e *Env, a *Attempt) {
	if a.Deferred {
		a.Deferred = false
		b.engage(e, a)
	}
}

// Reassign gives a silent worker's deferred assignment to the next worker in the drawn order. If no other worker is
// left, it returns false and changes nothing, because the silent worker may come back before anybody needs the verdict.
func (b *Build) Reassign(e *Env, a *Attempt) bool {
	present := func(c Candidate) bool { w := e.Peek(c.Worker); return w != nil && !w.Absent }
	if !slices.ContainsFunc(b.Names[b.NextName:], present) && (!b.mayBeShortlisted(e) || len(b.newcomers(e, a.Round, a)) == 0) {
		return false
	}
	b.lapse(e, a)
	return true
}

// deadline returns the farm time at which an attempt times out. For a deferred attempt, it returns the time at which
// the build stops waiting for idle time. It returns 0 if neither applies.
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
