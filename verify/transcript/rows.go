package transcript

import "slices"

// This file checks the rows of a shift (PROTOCOL 7.9).

// row returns the result digest that this run claims for action i of a build with many actions. It returns zeros if the
// run has no such digest.
func (a indexedAttempt) row(i int) (digest [32]byte) {
	if i < len(a.Opening.Rows) {
		digest = a.Opening.Rows[i]
	}
	return digest
}

// checkLeftOut checks Build.LeftOut, which names the omitted actions of a build with many actions. Actions may be
// omitted only in a private pool. In addition, the builder must have committed to a result, or the build must be a
// challenge (a new check of an old result).
func (j *judge) checkLeftOut() {
	if w := j.attempts.winner; !j.house || j.b.Contest == nil && (w == nil || !w.committed()) {
		expect(j, "Build.LeftOut", "", string(j.b.LeftOut))
	}
}

// rowDigestsConflict applies to a build with many actions, in which each run claims a digest for every action. It
// reports whether two runs have the given overall result, but claim different digests for an action. At least one of
// those claims is then false.
func (j *judge) rowDigestsConflict(result [32]byte) bool {
	with := slices.DeleteFunc(j.opened(), func(a indexedAttempt) bool { return a.result() != result })
	return slices.ContainsFunc(with, func(a indexedAttempt) bool { return !slices.Equal(a.Opening.Rows, with[0].Opening.Rows) })
}

// builderRowRefuted reports whether all validators contradict the builder about one action in a build with many
// actions. At least two validators must have a result, and no fewer than the build requested. All of them must claim
// the same digest for that action, also in their repeated runs. No other worker may claim the builder's digest. Runs
// that hit a time or memory limit do not count.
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
