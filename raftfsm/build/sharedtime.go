package build

// shareTime moves the bound of a started attempt at a heartbeat, under RuleSeatsBeside. A worker with more assignments
// than slots runs its seats beside its other work, so each has only slots/assignments of the time since the last renewal.
func (b *Build) shareTime(e *Env, a *Attempt) {
	if !b.Rules.Has(RuleSeatsBeside) || a.State != AttemptStarted {
		return
	}
	if w := e.Peek(a.Worker); w != nil && w.Engaged > w.Slots {
		passed := e.Now - (a.LeaseUntil - b.Lease(e.Params))
		a.BoundUntil += passed * int64(w.Engaged-w.Slots) / int64(w.Engaged)
	}
}
