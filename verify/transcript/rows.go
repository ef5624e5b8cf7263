package transcript

import "slices"

// This file has PROTOCOL 7.9. It is implemented from that text, without calling the state machine.

// row returns the digest that an attempt claims for a row, or zeros.
func (a at) row(i int) (digest [32]byte) {
	if i < len(a.Opening.Rows) {
		digest = a.Opening.Rows[i]
	}
	return digest
}

// leftOut checks that only the builder of a private pool has left rows out.
func (j *judge) leftOut() {
	if w := j.attempts.winner; !j.house || j.b.Contest == nil && (w == nil || !w.committed()) {
		expect(j, "Build.LeftOut", "", string(j.b.LeftOut))
	}
}

// rowsBelied reports whether two runs with this result claim different row digests.
func (j *judge) rowsBelied(result [32]byte) bool {
	with := slices.DeleteFunc(j.opened(), func(a at) bool { return a.result() != result })
	return slices.ContainsFunc(with, func(a at) bool { return !slices.Equal(a.Opening.Rows, with[0].Opening.Rows) })
}

// skimps reports whether k validators, and two at least, contradict a row of the builder: all that have a result
// claim one other digest, no recheck of theirs has changed it, and no other machine claims the builder's.
func (j *judge) skimps(builder at) bool {
	validators := slices.DeleteFunc(slices.Clone(j.firstParties()), func(a at) bool { return a.index == builder.index || !a.opened() || a.limited() })
	if len(validators) < 2 || len(validators) < int(j.b.Terms.Validators) {
		return false
	}
	for row, theirs := range validators[0].Opening.Rows {
		steady := !slices.ContainsFunc(j.opened(), func(a at) bool { return a.index != builder.index && !a.limited() && a.row(row) == builder.row(row) })
		for _, a := range validators {
			again, ok := j.recheckOf(a)
			steady = steady && a.row(row) == theirs && (!ok || again.limited() || again.row(row) == theirs)
		}
		if steady {
			return true
		}
	}
	return false
}
