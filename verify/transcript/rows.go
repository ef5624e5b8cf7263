package transcript

import "slices"

// This file checks the rows of a shift (PROTOCOL 7.9).

// row returns the digest that an attempt claims for a row, or zeros.
func (a indexedAttempt) row(i int) (digest [32]byte) {
	if i < len(a.Opening.Rows) {
		digest = a.Opening.Rows[i]
	}
	return digest
}

// checkLeftOut checks Build.LeftOut. A shift may omit rows only in a private pool, and only if its builder has committed or the
// build is a challenge.
func (j *judge) checkLeftOut() {
	if w := j.attempts.winner; !j.house || j.b.Contest == nil && (w == nil || !w.committed()) {
		expect(j, "Build.LeftOut", "", string(j.b.LeftOut))
	}
}

// rowDigestsConflict reports whether two runs that share the given result claim different row digests. At least one claim is then false.
func (j *judge) rowDigestsConflict(result [32]byte) bool {
	with := slices.DeleteFunc(j.opened(), func(a indexedAttempt) bool { return a.result() != result })
	return slices.ContainsFunc(with, func(a indexedAttempt) bool { return !slices.Equal(a.Opening.Rows, with[0].Opening.Rows) })
}

// builderRowRefuted reports whether the validators unanimously contradict the builder on some row of a shift. At least max(k, 2) validators must have a result,
// and all must claim the same digest for that row, also in their rechecks. No other worker may claim the builder's digest.
// Runs that hit a limit do not count.
func (j *judge) builderRowRefuted(builder indexedAttempt) bool {
	validators := slices.DeleteFunc(slices.Clone(j.firstParties()), func(a indexedAttempt) bool { return a.index == builder.index || !a.opened() || a.limited() })
	if len(validators) < 2 || len(validators) < int(j.b.Terms.Validators) {
		return false
	}
	for row, theirs := range validators[0].Opening.Rows {
		steady := !slices.ContainsFunc(j.opened(), func(a indexedAttempt) bool {
			return a.index != builder.index && !a.limited() && a.row(row) == builder.row(row)
		})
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
