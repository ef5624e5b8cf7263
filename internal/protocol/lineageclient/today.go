package lineageclient

import (
	"errors"

	"gavel/internal/proof/gather"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
)

// Shown turns the result of a walk into that of a check.Today. If the farm has no steps that the caller may read, that
// is no error, and `lacking` says so.
func Shown(p *lineage.Proof, err error) (_ *lineage.Proof, lacking string, _ error) {
	if showsNoSteps(err) {
		return nil, "the farm gives this key no steps: " + err.Error(), nil
	}
	return p, "", err
}

// OptionsOf returns the options for a walk from one build's files. The reader's policy applies to every step, and may name
// builders, so the walk keeps the workers' provenances.
func OptionsOf(id build.ID) gather.Options { return gather.Options{Build: id, Provenances: true} }

// showsNoSteps reports whether a walk failed only because the farm has no steps that the caller may read.
func showsNoSteps(err error) bool {
	return errors.Is(err, gather.ErrUnknown) || errors.Is(err, gather.ErrForeign)
}
