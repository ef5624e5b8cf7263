package dossier

import (
	"slices"

	"gavel/verify/attest"
)

// countMachines notes in the report whether the workers that agreed on the result share a machine. It returns the number of distinct
// machines, or 0 if any of these workers did not report its machine.
func (q *inquiry) countMachines() int {
	if q.summary == nil {
		return 0
	}
	agreed := q.summary.Summary.Agreed
	groups := attest.ByHost(agreed)
	unnamed := len(agreed)
	for _, g := range groups {
		unnamed -= len(g)
	}
	switch shared := slices.ContainsFunc(groups, func(g []attest.Agreement) bool { return len(g) > 1 }); {
	case shared:
		q.report.notProven("that the workers are independent of each other: some share one machine, so one fault of that machine can give them all the same wrong result")
	case len(agreed) < 2:
	case unnamed > 0:
		q.report.notProven("that the workers ran on different machines: %d of %d did not say where they ran, so they may share one machine. Workers report their machine only since version 9 of the farm's rules", unnamed, len(agreed))
	default:
		q.report.notProven("that the workers ran on different machines: each worker names a different machine, but nobody can check that")
	}
	if unnamed > 0 {
		return 0
	}
	return len(groups)
}
