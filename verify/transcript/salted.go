package transcript

import (
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// This file has build.RuleSaltedOutputs.

// salted checks who is said to have lacked the outputs' bytes. That can be only an attempt in a pool with prices that
// opened a delivered result with bytes, and neither a recheck nor the uploader.
func (j *judge) salted() {
	b, checked := j.b, false
	for i := range b.Attempts {
		a := at{&b.Attempts[i], i}
		due := j.priced(build.RuleSaltedOutputs) && b.Delivers && a.opened() && a.Round != build.RoundRecheck && a.result() == b.Delivered && a.Opening.Summary.OutputBytes > 0
		if checked = checked || due; !due || i == int(b.Uploader) {
			expect(j, a.field("LackedBytes"), false, a.LackedBytes)
		}
	}
	if checked {
		j.notChecked("whose salted digests fit the outputs' bytes: enough coordinators signed this, and the log has their signatures")
	}
}

// lackingFine returns the fine of a worker that lacked the bytes.
func (j *judge) lackingFine(a at) escrow.Credits {
	return min(j.b.Stake, max(j.fineOf(a), j.lapseFine(a)))
}

// withLacking adds the fines of validators and panel seats that lacked the bytes and lose nothing else.
func (j *judge) withLacking(losses map[int]escrow.Credits) map[int]escrow.Credits {
	for _, a := range slices.Concat(j.attempts.seats, j.attempts.panel, j.attempts.kin) {
		if _, loses := losses[a.index]; loses || !a.LackedBytes {
			continue
		}
		if losses[a.index] = 0; j.staked(a.index) { // or else it owes the fine
			losses[a.index] = j.lackingFine(a)
		}
	}
	return losses
}

// builderLacking returns the fine of a builder that lacked the bytes. It is taken from what its debt and the fee of
// the upload have left of its stake. A builder that has lost stake for its result pays no more.
func (j *judge) builderLacking(w at, price escrow.Credits, losses map[int]escrow.Credits) escrow.Credits {
	if _, lost := losses[w.index]; lost || !w.LackedBytes {
		return 0
	}
	return min(j.lackingFine(w), j.b.Stake+price-j.carriage())
}
