package build

import (
	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
)

// Cancel cancels the build on behalf of its requester. It costs nothing before the first bid, and the auctioneer's fee
// after it. Since RulesOperated it can also stop a running builder, which is paid as if it had finished now. Otherwise
// a requester could read the result from the build's log and pay nothing.
func (b *Build) Cancel(e *Env, requester ID) Outcome {
	if b.Requester != requester {
		return Refuse(CodeNotAllowed, "only the build's requester may cancel it")
	}
	return b.cancel(e, "cancelled by its requester")
}

// CancelAsAdmin cancels the build on behalf of the farm's admin, who may cancel any build since RulesOperated. The
// requester pays the same as with Cancel.
func (b *Build) CancelAsAdmin(e *Env, admin ID) Outcome {
	if !b.Rules.Has(RuleCancelRunning) || b.Requester == admin {
		return b.Cancel(e, admin)
	}
	return b.cancel(e, "cancelled by the admin")
}

func (b *Build) cancel(e *Env, reason string) Outcome {
	waits := b.State == Queued || b.State == Bidding || b.State == Revealing
	switch {
	case b.Verdict == Cancelled:
		return Outcome{Subject: b.ID}
	case waits && b.Allotted == ID{}:
	case !b.Rules.Has(RuleCancelRunning) && waits:
		return Refuse(CodeWrongState, "the build is already awarded to a worker and can no longer be cancelled")
	case !b.Rules.Has(RuleCancelRunning):
		return Refuse(CodeWrongState, "the build is %v: it can be cancelled only before it is awarded to a worker", b.State)
	case b.Contest != nil:
		return Refuse(CodeWrongState, "a challenge cannot be cancelled")
	case waits: // it counts in its epoch's price, so it must be paid
		return Refuse(CodeWrongState, "the build is allotted to a worker that is still busy: cancel the build once the build has started")
	case b.State != Awarded && b.State != Running: // a forger's accomplice could end it after a bad draw
		return Refuse(CodeWrongState, "the build is %v: it can be cancelled only until its builder has finished", b.State)
	}
	b.conclude(e, Cancelled, reason)
	return Outcome{Subject: b.ID}
}

// sparedFees returns the average amount that validators would have earned for a build that was cancelled while it ran.
// Since RulesGuarded the requester pays this amount to the treasury. Otherwise cancelled builds would be a cheap way to
// keep workers busy, or to raise the price of a batch.
func (b *Build) sparedFees(e *Env) escrow.Credits {
	if !b.Rules.Has(RuleCancelPaysValidators) || b.Verdict != Cancelled || b.Builder() == nil {
		return 0
	}
	fees, err := b.validatorsFees(e).MulDivFloor(int64(b.Terms.SamplePPM), draw.PPM)
	must(err) // the rate is at most one
	return fees
}

// finishedAt returns the farm time at which a builder committed to its result, or at which the build was cancelled.
func (b *Build) finishedAt(a *Attempt) int64 {
	if b.Verdict == Cancelled {
		return b.VerdictAt
	}
	return a.CommittedAt
}

// ReasonStranded is the Reason of a build that Strand has ended because its coordinators were lost. The text is part of
// the protocol: it is stored in the build's record, under every version of the rules.
const ReasonStranded = "too few of the coordinators that the build began with are left: nothing is charged, submit it again"

// Stranded reports whether the build ended because its coordinators were replaced and stopped answering.
func (b *Build) Stranded() bool { return b.Reason == ReasonStranded }

// Strand ends a build that has no verdict and cannot get one, because the coordinators that held its group key are
// lost. Nobody pays or earns anything more. Strand removes the draws' signatures from the record, so that the
// transcript needs only the current group key. The transparency log still has them.
func (b *Build) Strand(e *Env) {
	b.Draws = nil
	for i := range b.Attempts {
		b.Attempts[i].Slashed = false
	}
	for i := range b.Penalties {
		b.void(e, &b.Penalties[i].Hold)
	}
	verdict := Failed
	if b.Contest != nil {
		verdict = Undecided
	}
	b.conclude(e, verdict, ReasonStranded)
}
