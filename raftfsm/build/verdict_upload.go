package build

import (
	"fmt"

	"gavel/raftfsm/escrow"
)

// After the verdict one worker uploads the delivered result. The build settles when the coordinators have stored it.

// conclude ends a build with a verdict that delivers no result.
func (b *Build) conclude(e *Env, verdict State, reason string) {
	b.Verdict, b.Reason, b.VerdictAt = verdict, reason, e.Now
	b.Delivers = false
	b.PricedOut = PricedOut{}
	b.settle(e)
}

// deliverUnconfirmed ends a build with a verdict that confirms no result. It delivers the builder's own first result,
// unless the builder has revealed none or is slashed.
func (b *Build) deliverUnconfirmed(e *Env, verdict State, reason string) {
	a := b.parties()[0]
	if a.State != AttemptOpened || a.Slashed {
		b.conclude(e, verdict, reason)
		return
	}
	b.deliver(e, verdict, a.Result(), reason)
}

// deliver ends the build's rounds with a verdict that delivers a result. Every such verdict must go through deliver.
// Under RuleNeverContradicted it first checks whether too many machines contradict a disputed result.
func (b *Build) deliver(e *Env, verdict State, result ID, reason string) {
	if verdict != Agreed && verdict != Unsampled && b.Rules.Has(RuleNeverContradicted) && b.contradicted(result) {
		b.deliverLargest(e, verdict, reason)
		return
	}
	b.startDelivery(e, verdict, result, reason)
}

// startDelivery sets the verdict and asks the first worker that has the result to upload it.
func (b *Build) startDelivery(e *Env, verdict State, result ID, reason string) {
	b.State, b.Verdict, b.Reason, b.VerdictAt, b.Deadline = verdict, verdict, reason, e.Now, 0
	b.Delivers, b.Delivered = true, result
	b.nextUploader(e)
}

// maxDelivered is the largest output size that counts towards the time allowed for an upload. It is 4 GiB, which gives
// over an hour at one second per MB.
const maxDelivered = 4 << 30

// nextUploader asks the next worker that has the result to upload it. If none is left,
// the build has failed.
func (b *Build) nextUploader(e *Env) {
	holders := b.holders()
	for n, i := range holders {
		a := &b.Attempts[i]
		if a.UploadTried {
			continue
		}
		a.UploadTried = true
		b.Uploader = uint32(i)
		a.LeaseUntil = e.Now + b.Lease(e.Params)
		s := &a.Opening.Summary
		// The uploader itself reported the sizes, so they must not extend the time without a
		// limit.
		size := min(s.ManifestBytes, maxDelivered) + min(s.OutputBytes, maxDelivered) + a.Opening.Annex.timedBytes()
		a.BoundUntil = e.Now + e.Params.UploadMillis + megabytes(size)*e.Params.MillisPerMB
		if n == len(holders)-1 && b.Rules.Has(RuleLastUploaderWaits) && !b.mayValidateAfterAll(e) {
			a.LeaseUntil = max(a.LeaseUntil, a.BoundUntil)
		}
		return
	}
	if b.validateAfterAll(e) {
		return
	}
	b.Delivers = false
	reason := "nobody who held the result delivered it"
	if n := len(holders); b.Rules.Has(RuleConfirmedResultPaid) && n > 1 {
		reason = fmt.Sprintf("%d machines have the same result and none could deliver it: the farm's store is full or out of reach, which its coordinators' logs tell", n)
	}
	b.conclude(e, Failed, reason)
}

// Stored records that a threshold of coordinators have stored the outputs of an attempt. If these outputs are the
// delivered result, the build settles. The caller has checked the signatures.
func (b *Build) Stored(e *Env, m *Vouched) Outcome { return b.stored(e, m, nil) }

// stored records that an attempt's outputs are stored, and settles the build if they are the delivered result. lacking
// lists the attempts whose workers did not have the output files.
func (b *Build) stored(e *Env, m *Vouched, lacking []uint32) Outcome {
	a := b.Attempt(m.Lease)
	if a == nil || a.Round == RoundRecheck || a.State != AttemptOpened || b.Verdict == 0 {
		return Refuse(CodeWrongState, "this assignment has no result to deliver now")
	}
	if a.Result() != m.Digest {
		return Refuse(CodeNoMatch, "the coordinators signed for a different result")
	}
	// Holders of one result have different annexes, so none may push ahead with its own.
	if a.Opening.Annex.Present() && m.Digest == b.Delivered && !a.UploadTried {
		return Refuse(CodeWrongState, "the farm has not asked this worker to deliver the result")
	}
	a.Stored = true
	if b.State.Delivering() && m.Digest == b.Delivered {
		for i := range b.Attempts {
			if &b.Attempts[i] == a {
				b.Uploader = uint32(i)
			}
		}
		for _, i := range lacking {
			b.Attempts[i].LackedBytes = true
		}
		b.settle(e)
	}
	return Outcome{Subject: m.Lease}
}

// Several attempts may have the delivered result. The farm asks some of them to upload
// it (holders). The statements of others count as evidence (Agreeing). A claim lists
// the classes of machines on which the result came out (Claim). These three sets differ
// on purpose.

// Has reports whether an attempt has revealed the delivered result. If the build failed because nobody uploaded, it
// compares with the result that should have been delivered. Rechecks count too, and so do attempts whose worker is
// slashed.
func (b *Build) Has(a *Attempt) bool {
	return a.State == AttemptOpened && a.Result() == b.Delivered
}

// Agreeing returns the indexes of the attempts that revealed the delivered result, in order. Each of their workers must
// have signed a provenance statement. Rechecks are left out, because they make no statement. So are attempts whose
// workers did not have the output files.
func (b *Build) Agreeing() []int {
	if !b.Delivers {
		return nil
	}
	var out []int
	for i := range b.Attempts {
		if a := &b.Attempts[i]; a.Round != RoundRecheck && b.Confirms(a) {
			out = append(out, i)
		}
	}
	return out
}

// holders returns the indexes of the attempts that may be asked to upload the delivered result, in the order in which
// they are asked. That order is the builder, the validators and the panel, unless confirmedFirst changes it. Slashed
// workers are left out.
func (b *Build) holders() []int {
	var out []int
	for _, round := range []Round{RoundFirst, RoundPanel} {
		for seat := uint32(0); seat <= max(b.seats()+1, b.PanelSeats); seat++ {
			for i := range b.Attempts {
				if a := &b.Attempts[i]; a.Round == round && a.Seat == seat && !a.Slashed && b.Has(a) {
					out = append(out, i)
				}
			}
		}
	}
	return b.confirmedFirst(out)
}

// A builder cannot make an unsampled build fail by keeping its outputs back, because validators are then drawn after all.
// docs/spec/PROTOCOL.md, 8.2, has the reasons.

// validateAfterAll withdraws the verdict Unsampled, because the builder has not uploaded its outputs. Validators are
// then drawn, so that other workers have the outputs too. It returns false for any other verdict, in a private pool,
// for terms that ask for one run only, and before RuleKeptBackValidated.
func (b *Build) validateAfterAll(e *Env) bool {
	if !b.mayValidateAfterAll(e) {
		return false
	}
	a := b.Builder()
	a.UploadTried, a.BoundUntil = false, max(a.StartedAt+b.maxAttemptMillis(e, a.Round, a.Seat), a.CommittedAt+1) // it is asked again after the new verdict
	b.State, b.Sampling, b.Seal, b.KeptBack = Committed, Sampled, 0, true
	b.Verdict, b.Reason, b.VerdictAt = 0, "", 0
	b.Delivers, b.Delivered, b.Uploader = false, ID{}, 0
	return true
}

func (b *Build) mayValidateAfterAll(e *Env) bool {
	return b.Rules.Has(RuleKeptBackValidated) && !e.house() && b.Verdict == Unsampled && !b.Terms.once()
}

// keptBackCosts returns the amount that is deducted from the builder's price if validators were drawn only because it
// did not upload its outputs. It is 0 if the validators could not upload either, because the farm's store was then at
// fault.
func (b *Build) keptBackCosts(e *Env) escrow.Credits {
	if !b.KeptBack || !b.Delivers {
		return 0
	}
	return b.validatorsFees(e)
}

// validatorsFees returns the total fees of the first round's validators. In a pool that pays by time they are computed
// from the builder's paid time.
func (b *Build) validatorsFees(e *Env) escrow.Credits {
	return escrow.Credits(b.Terms.Validators) * b.seatRuns(RoundFirst, 1) * b.fee(e, b.Builder())
}
