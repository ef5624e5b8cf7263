package display

import (
	"fmt"
	"slices"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
)

// Commitment is the hash that a worker published for one run, and the result that it revealed later.
type Commitment struct {
	Worker string
	Hash   []byte
	// Result is the digest of the result that the worker revealed. It is empty if the run was set aside because it hit a
	// limit. It is also empty if the field Mismatched is true.
	Result []byte
	// Mismatched says that the worker revealed something else than it had committed to.
	Mismatched bool
	// LackedBytes says that the worker had the result's digest without its files, so it may have copied the digest.
	LackedBytes bool
}

// Commitments are the revealed commitments of one build, in the order in which the runs were assigned.
type Commitments []Commitment

// CommitmentsOf returns the commitments that the farm has compared with a revealed result. Before the verdict it returns none.
// It returns none for a challenge either: the challenged result is public, so a commitment does not prevent a copy.
func CommitmentsOf(b *gavelv1.Build) (all Commitments) {
	if b.Verdict == "" || b.Contest != nil {
		return nil
	}
	for _, a := range b.Attempts {
		mismatched := a.State == build.AttemptMismatched.String()
		revealed := mismatched || a.State == build.AttemptOpened.String() || a.State == build.AttemptLimited.String()
		if revealed && len(a.Commitment) > 0 {
			all = append(all, Commitment{Worker: a.Worker, Hash: a.Commitment, Result: a.Result, Mismatched: mismatched, LackedBytes: a.LackedBytes})
		}
	}
	return all
}

// Finding returns a sentence that says how many revealed results match their commitments, and what that proves. It is
// empty if only one worker has a result, because that worker had nobody to copy from.
func (all Commitments) Finding() string {
	if !slices.ContainsFunc(all, func(c Commitment) bool { return c.Worker != all[0].Worker }) {
		return ""
	}
	matching := 0
	for _, c := range all {
		if !c.Mismatched {
			matching++
		}
	}
	if matching < len(all) {
		return fmt.Sprintf("%d of %d results matched the commitment. A result that does not match is rejected", matching, len(all))
	}
	if slices.ContainsFunc(all, func(c Commitment) bool { return c.LackedBytes }) {
		return fmt.Sprintf("%d results match their commitments, but not every worker had the files of its result", matching)
	}
	return fmt.Sprintf("%d results match their commitments. No machine could copy another's result", matching)
}
