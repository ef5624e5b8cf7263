package build

import (
	"fmt"

	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

var noHold escrow.TransferID

// Judgement is the decision of a panel.
type Judgement struct {
	Verdict State // Judged, NonDeterministic, EnvironmentDependent or Unverified
	Result  ID    // if Judged
}

// Judge decides from the first results and the panel's opened results. If two thirds of
// the panel have a result that is among the first, it is judged right. If two thirds
// have a result that is not among them, or no two of the panel have the same, the build
// is non-deterministic. In all other cases it depends on its environment. A panel with
// fewer than three results decides nothing. The order of both lists does not matter.
func Judge(first, panel []ID) Judgement {
	if len(panel) < 3 {
		return Judgement{Verdict: Unverified}
	}
	known := map[ID]bool{}
	for _, d := range first {
		known[d] = true
	}
	counts := map[ID]int{}
	for _, d := range panel {
		counts[d]++
	}
	for _, d := range wire.SortedKeys(counts, wire.Compare32) {
		if 3*counts[d] < 2*len(panel) {
			continue
		}
		if known[d] {
			return Judgement{Verdict: Judged, Result: d}
		}
		return Judgement{Verdict: NonDeterministic}
	}
	if len(counts) == len(panel) {
		return Judgement{Verdict: NonDeterministic}
	}
	return Judgement{Verdict: EnvironmentDependent}
}

// decidePanel applies the panel's judgement. Workers whose result differs from the
// judged one are slashed, unless their run hit a limit.
func (b *Build) decidePanel(e *Env) {
	seats := b.firstPanel()
	opened := 0
	for _, a := range seats {
		if a.State == AttemptOpened {
			opened++
		}
	}
	j := b.judgement()
	if (j.Verdict == NonDeterministic || j.Verdict == EnvironmentDependent) && b.votedAcross(e) {
		b.conclude(e, Unverified, ReasonToolsDiffer)
		return
	}
	switch j.Verdict {
	case Unverified:
		if opened < leastPanel && b.deliverMajority(e) {
			return
		}
		if opened < leastPanel && opened == int(b.PanelSeats) { // all that were to break a tie have answered
			b.noPanel(e)
			return
		}
		reason := fmt.Sprintf("results differ, and only %d of the panel's seats were opened", opened)
		if opened >= 3 {
			reason = "results differ, and the panel's machines ran into the build's limits"
		}
		b.conclude(e, Unverified, reason)
	case Judged:
		if b.toolsMayExplain(e, j.Result) {
			b.conclude(e, Unverified, ReasonToolsDiffer)
			return
		}
		if b.Rules.Has(RuleGuiltNeedsRepeat) {
			if b.askKinds(e, j.Result) {
				return
			}
			b.convict(j.Result)
			if confirmed := b.confirmedOdd(j.Result); len(confirmed) > 0 {
				b.deliverByKind(e, j.Result, confirmed)
				return
			}
			b.deliver(e, Judged, j.Result, b.judgedReason(j.Result, opened))
			return
		}
		wrong := 0
		for _, a := range append(b.parties(), seats...) {
			if a.State == AttemptOpened && a.Result() != j.Result && !a.Opening.Summary.Status.ResourceLimit() {
				a.Slashed = true
			}
			if a.Slashed { // including those whose lodged opening did not match
				wrong++
			}
		}
		b.deliver(e, Judged, j.Result, fmt.Sprintf("results differed; a panel of %d decided against %d", opened, wrong))
	case NonDeterministic:
		b.deliverBuilders(e, NonDeterministic, b.flaky("the panel's results differ from all first ones or from each other"))
	default:
		b.deliverBuilders(e, EnvironmentDependent, b.flaky("the result depends on the machine: the panel found no result that two thirds share"))
	}
}

// deliverBuilders delivers the builder's own first result, if it opened one, under a
// verdict that confirms none.
func (b *Build) deliverBuilders(e *Env, verdict State, reason string) {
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
