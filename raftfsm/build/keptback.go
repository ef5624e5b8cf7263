package build

import "gavel/raftfsm/escrow"

// Since RulesGuarded a builder cannot fail an unsampled build by keeping its outputs back.
// docs/spec/PROTOCOL.md, 8.2.

// validateAfterAll takes the verdict Unsampled back after the builder has not delivered. Validators
// are drawn, so that others have the outputs too. It returns false for all other builds.
func (b *Build) validateAfterAll(e *Env) bool {
	if !b.mayValidateAfterAll(e) {
		return false
	}
	a := b.Builder()
	a.UploadTried, a.BoundUntil = false, max(a.StartedAt+b.bound(e, a.Round, a.Seat), a.CommittedAt+1) // it is asked again after the new verdict
	b.State, b.Sampling, b.Seal, b.KeptBack = Committed, Sampled, 0, true
	b.Verdict, b.Reason, b.VerdictAt = 0, "", 0
	b.Delivers, b.Delivered, b.Uploader = false, ID{}, 0
	return true
}

func (b *Build) mayValidateAfterAll(e *Env) bool {
	return b.Rules.Has(RuleKeptBackValidated) && !e.house() && b.Verdict == Unsampled && !b.Terms.once()
}

// keptBackCosts is what the builder's price is lower by, because validators were drawn for its sake.
// If they could not deliver either, the farm's store was at fault.
func (b *Build) keptBackCosts(e *Env) escrow.Credits {
	if !b.KeptBack || !b.Delivers {
		return 0
	}
	return b.validatorsFees(e)
}

// validatorsFees is what the k validators of the first round earn together, in a rate pool for the builder's time.
func (b *Build) validatorsFees(e *Env) escrow.Credits {
	return escrow.Credits(b.Terms.Validators) * b.seatRuns(RoundFirst, 1) * b.fee(e, b.Builder())
}
