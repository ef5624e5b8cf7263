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
	b.settle(e)
}

// deliverUnconfirmed delivers the builder's own first result, if it opened one, under a
// verdict that confirms none.
func (b *Build) deliverUnconfirmed(e *Env, verdict State, reason string) {
	a := b.parties()[0]
	if a.State != AttemptOpened || a.Slashed {
		b.conclude(e, verdict, reason)
		return
	}
	b.deliver(e, verdict, a.Result(), reason)
}

// deliver ends the rounds with a verdict that delivers a result. Every such verdict comes through here.
func (b *Build) deliver(e *Env, verdict State, result ID, reason string) {
	if verdict != Agreed && verdict != Unsampled && b.Rules.Has(RuleNeverContradicted) && b.contradicted(result) {
		b.deliverLargest(e, verdict, reason)
		return
	}
	b.handOut(e, verdict, result, reason)
}

// handOut sets the verdict and asks the first worker that has the result to upload it.
func (b *Build) handOut(e *Env, verdict State, result ID, reason string) {
	b.State, b.Verdict, b.Reason, b.VerdictAt, b.Deadline = verdict, verdict, reason, e.Now, 0
	b.Delivers, b.Delivered = true, result
	b.nextUploader(e)
}

// maxDelivered is the size up to which larger outputs get more time for the upload: 4
// GiB, which takes over an hour at a second per MB.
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

// Stored records that t coordinators have stored the outputs of an attempt. If these
// are the delivered result, the build settles. The caller has checked the signatures.
func (b *Build) Stored(e *Env, m *Vouched) Outcome { return b.stored(e, m, nil) }

// stored is Stored with the attempts that lacked the bytes of the delivered result.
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

// Has says that an attempt opened the delivered result. For a build that failed because
// nobody delivered, it is the result that should have been delivered. Rechecks count
// too, and so do attempts whose worker is slashed.
func (b *Build) Has(a *Attempt) bool {
	return a.State == AttemptOpened && a.Result() == b.Delivered
}

// Agreeing lists the indexes of the attempts whose opened result is the delivered one,
// in order. The worker of each must have signed a provenance statement. Rechecks are
// left out, because they make no statement, and so are those that lacked the bytes.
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

// holders lists the indexes of the attempts that may be asked to upload the delivered
// result, in the order in which they are asked: builder, validators, panel, but see confirmedFirst. Workers
// that are slashed are left out.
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
