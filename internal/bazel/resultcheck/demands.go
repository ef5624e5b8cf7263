package resultcheck

import (
	"errors"
	"strings"

	"gavel/internal/assurance"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/stepdemands"
)

// This file has all questions of the gate to package stepdemands: what a step lacks, and which files need no step.

func (j *judging) rule(a assurance.Assurance) stepdemands.Ruling {
	return stepdemands.Demands{Bar: j.Bar}.Step(a, nil)
}

// lacks returns the reason why the output files of a step may not be used, or nil.
func (j *judging) lacks(a assurance.Assurance) error { return j.rule(a).Lacks() }

// unconfirmed returns the reason why a result is not confirmed by other machines, or nil. The result may be a failure,
// because the client got that as an answer too.
func (j *judging) unconfirmed(a assurance.Assurance) error {
	a.Failed = false
	return j.rule(a).Unconfirmed
}

// tooFew returns an error if a count is lower than the user demands.
func (j *judging) tooFew(c assurance.Count) error {
	return j.rule(assurance.Assurance{Count: c}).TooFew
}

// isDisowned reports whether a ruling says that the farm does not stand by the result at all.
func isDisowned(lacks error) bool {
	return kindOf(lacks) == Refuted || errors.Is(lacks, assurance.ErrNoVerdict)
}

// exemptionOf returns the row of stepdemands.Exemptions for a file that no action of the graph makes. It returns nil if the file needs a
// step. name is a path of the graph, and sum is zero if the content is not known.
//
// Never ask about the output of a command. A worker chooses its bytes, whatever its name is.
func exemptionOf(name string, sum lineage.Sum) *stepdemands.Exemption {
	switch {
	case strings.HasPrefix(name, lineage.External):
		return stepdemands.Tool
	case !lineage.Generated(name):
		return stepdemands.Source
	case stepdemands.IsRunfilesMark(name, sum):
		return stepdemands.RunfilesMark
	case lineage.WrittenByBazel(name):
		return stepdemands.Tool
	}
	return nil
}

// needsStep reports whether a path of the graph needs a step although no action of the graph makes it.
func needsStep(name string) bool { return exemptionOf(name, lineage.Sum{}) == nil }
