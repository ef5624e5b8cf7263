package build

// This file has RuleDirectBuilder: a direct answer is the builder's run. docs/PROTOCOL.md states it in the section
// on provisional answers.

// awardNamed gives a new build to the worker that its terms name. That worker has run the rows, so it needs no
// free slot. If it is not eligible, or suspended, the build stays in the queue.
func (b *Build) awardNamed(e *Env) {
	worker := b.Terms.Builder
	if worker == (ID{}) || e.suspended(worker) {
		return
	}
	f, out := b.field(e, b.stakeAt(e))
	domain, eligible := f.has(worker)
	if out.Code != Done || !eligible {
		return
	}
	b.Eligible, b.Domains, b.OpenedAt = f.Eligible, uint32(f.Domains), e.Now
	b.noteSuspended(e)
	b.engageWinner(e, worker, domain, noHold)
}

// Answered says that an attempt is the builder's, and that its worker has given direct answers for the rows.
func (b *Build) Answered(a *Attempt) bool {
	return a.Round == RoundFirst && a.Seat == 0 && a.Worker == b.Terms.Builder
}

// Undrawn says that an attempt is that of a builder whom the terms named and no draw chose.
func (b *Build) Undrawn(a *Attempt) bool {
	_, drawn := b.Draw(PurposeBuilder)
	return b.Answered(a) && a.AssignedAt == b.SubmittedAt && (!drawn || a.State == AttemptSilent)
}
