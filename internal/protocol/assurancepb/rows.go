package assurancepb

import (
	"slices"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/assurance"
	"gavel/raftfsm/build"
)

// RowChecks returns the verdict of each action in a shift (a build that runs many short actions). The result goes into
// the protocol's Build message, where OfRow reads it. It is nil if every action is checked exactly as well as the whole
// build (see build.Build.RowsDiffer).
func RowChecks(b *build.Build) *gavelv1.RowChecks {
	if !b.RowsDiffer() {
		return nil
	}
	out := &gavelv1.RowChecks{}
	for row := range b.DeliveredRows() {
		a := b.RowAssurance(row)
		out.Rows = append(out.Rows, &gavelv1.RowChecks_Row{Verdict: uint32(a.Verdict), Confirmations: uint32(a.Confirmations), Contradictions: uint32(a.Contradictions)})
	}
	return out
}

// DifferingRows returns the indexes of those actions in a shift (a build that runs many short actions) for which the
// workers have revealed different digests.
func DifferingRows(b *build.Build) (out []uint32) {
	var first []build.ID
	for i := range b.Attempts {
		rows := b.Attempts[i].Opening.Rows
		if first == nil {
			first = rows
		}
		for row := range min(len(first), len(rows)) {
			if rows[row] != first[row] {
				out = append(out, uint32(row))
			}
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// OfRow returns how well one action of a shift (a build that runs many short actions) was checked. The argument `row`
// is the action's index, or -1 for the whole result. The answer is final once the message says that the result is
// delivered. OfRow is the equivalent of build.Build.RowAssurance for the protocol's Build message.
func OfRow(b *gavelv1.Build, row int) assurance.Assurance {
	a := Of(b)
	if row < 0 || b.RowChecks == nil {
		return a
	}
	a.Verdict, a.Confirmations, a.Contradictions = assurance.Undecided, 0, 0
	if rows := b.RowChecks.Rows; row < len(rows) && rows[row].Verdict >= uint32(assurance.Undecided) && rows[row].Verdict <= uint32(assurance.Reproduced) {
		a.Verdict, a.Confirmations, a.Contradictions = assurance.Verdict(rows[row].Verdict), int(rows[row].Confirmations), int(rows[row].Contradictions)
	}
	return a
}
