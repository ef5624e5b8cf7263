// Package stepdemands holds what a reader demands of each step, and the table of the inputs that need no step. The forms of a
// check collect evidence and word the answer, and all of them ask this package. It reads no file and verifies no
// signature, so its callers must give it only evidence that package check has verified.
package stepdemands

import (
	"fmt"

	"gavel/internal/assurance"
	"gavel/internal/proof/requirement"
	"gavel/verify/policy"
)

// Demands are the reader's conditions. Each of them holds for every step that a file depends on.
type Demands struct {
	requirement.Bar
	// Policy may be nil.
	Policy *policy.Policy
}

// Ruling lists the demands that a step does not meet.
type Ruling struct {
	// Unconfirmed says why a strict check refuses the step, apart from its count. It is set for a lax bar too.
	Unconfirmed error
	// TooFew says that fewer parties vouch for the step than are demanded.
	TooFew error
	// Violations are the rules of the policy that the step breaks.
	Violations []policy.Violation
}

// Step judges one step. Only a policy reads the evidence, so it may be nil without one.
func (d Demands) Step(a assurance.Assurance, e *policy.Evidence) Ruling {
	r := Ruling{Unconfirmed: a.Meets(assurance.Strict()), TooFew: a.Count.Demand(d.Demanded())}
	if d.Validators == requirement.NoValidators && !d.Lax {
		r = ofOneMachine(a)
	}
	if d.Policy != nil {
		r.Violations = d.Policy.Check(e)
	}
	return r
}

// ofOneMachine judges a step for a reader who needs no validator. That excuses only the missing validators: a result
// that differs between runs still fails, and so does one for which not even its builder counts.
func ofOneMachine(a assurance.Assurance) (r Ruling) {
	order := assurance.Order{Succeeded: true, Cold: true}
	if a.Verdict == assurance.NotReproducible {
		order = assurance.Strict()
	}
	r.Unconfirmed = a.Meets(order)
	if a.Count.Machines == 0 {
		r.TooFew = fmt.Errorf("the result %w: it has %v", assurance.ErrTooFew, a.Count)
	}
	return r
}

// Lacks returns the most serious reason why a strict check refuses the step, or nil.
func (r Ruling) Lacks() error {
	switch {
	case r.Unconfirmed != nil:
		return r.Unconfirmed
	case r.TooFew != nil:
		return r.TooFew
	case len(r.Violations) > 0:
		return violation{r.Violations[0]}
	}
	return nil
}

type violation struct{ policy.Violation }

func (v violation) Error() string { return "breaks the policy's " + v.String() }
