package transcript

import (
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// This file checks build.RuleSaltedOutputs, by which workers prove that they had the output bytes.

// checkLackedBytes checks Attempt.LackedBytes, which marks a worker that could not prove that it had the output files.
// The mark is allowed only in a pool with prices. The marked run must have revealed the delivered result, and that
// result must not be empty. A repeated run is never marked, nor is the run whose worker uploaded the result.
func (j *judge) checkLackedBytes() {
	b, checked := j.b, false
	for i := range b.Attempts {
		a := indexedAttempt{&b.Attempts[i], i}
		due := j.priced(build.RuleSaltedOutputs) && b.Delivers && a.opened() && a.Round != build.RoundRecheck && a.result() == b.Delivered && a.Opening.Summary.OutputBytes > 0
		checked = checked || due
		if !due || i == int(b.Uploader) {
			expect(j, a.field("LackedBytes"), false, a.LackedBytes)
		}
	}
	if checked {
		j.notChecked("which workers proved by a salted digest that they had the outputs: enough coordinators signed this, but their signatures are only in the log")
	}
}

// lackingFine returns the fine of a worker that could not prove that it had the output bytes.
func (j *judge) lackingFine(a indexedAttempt) escrow.Credits {
	return min(j.b.Stake, max(j.fineOf(a), j.lapseFine(a)))
}

// withLacking adds a fine to losses for each validator that claimed a result but could not show that it had the output
// files. That includes the extra validators of a dispute. A run that is already in losses gets no second fine.
func (j *judge) withLacking(losses map[int]escrow.Credits) map[int]escrow.Credits {
	for _, a := range slices.Concat(j.attempts.seats, j.attempts.panel, j.attempts.kin) {
		if _, loses := losses[a.index]; loses || !a.LackedBytes {
			continue
		}
		losses[a.index] = 0
		if j.staked(a.index) { // without a locked stake, the worker owes the fine as a debt
			losses[a.index] = j.lackingFine(a)
		}
	}
	return losses
}

// builderLacking returns the fine of a builder that claimed a result but could not show that it had the output files.
// The fine is at most the stake that remains after the builder's debt and the upload fee. It is 0 if the builder
// already loses stake for its result.
func (j *judge) builderLacking(w indexedAttempt, price escrow.Credits, losses map[int]escrow.Credits) escrow.Credits {
	if _, lost := losses[w.index]; lost || !w.LackedBytes {
		return 0
	}
	return min(j.lackingFine(w), j.b.Stake+price-j.uploadPenalty())
}
