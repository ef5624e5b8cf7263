package check

import (
	"fmt"
	"slices"
	"strings"

	"gavel/internal/assurance"
)

// demandCount adds a failure for each step that has fewer validators than --validators demands. An input of unknown
// origin fails too, because no machine vouches for it.
func (q *inquiry) demandCount() {
	r := q.report
	if q.Validators == 0 {
		return
	}
	cure := fmt.Sprintf("To build such steps again, run gavel confirm FILE --validators %d", q.Validators)
	if r.byRecipe() {
		cure = fmt.Sprintf("Its maintainer can ask for more with validators = %d in the job", q.Validators)
	}
	for i := range r.Steps {
		s := &r.Steps[i]
		if err := s.Count.Demand(q.Validators); err != nil {
			r.fail("step %s: %v. %s", s.name, err, cure)
			r.shortSteps++
		}
	}
	if len(r.Unexplained) > 0 && r.Verified() {
		r.fail("--validators: no machine vouches for the input %s, because no step made it", quoted(r.Unexplained[0].Path))
	}
}

// TooFew reports whether the evidence is genuine, and the check failed only because steps have fewer validators than the reader demands.
func (r *Report) TooFew() bool { return !r.Verified() && r.shortSteps == len(r.Failures) }

// Counted returns the report's line that says how many machines vouch for the file's weakest step. The report must have
// at least one step.
func (r *Report) Counted() string {
	if len(r.Steps) == 1 {
		return assurance.CountIn(r.Count, "its only step")
	}
	return assurance.CountIn(r.Count, "the weakest step")
}

// dissenterNames returns the comma-separated names of all workers that got a different result in some step, or "".
func (r *Report) dissenterNames() string {
	var names []string
	for i := range r.Steps {
		names = append(names, r.Steps[i].Dissenters...)
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), ", ")
}
