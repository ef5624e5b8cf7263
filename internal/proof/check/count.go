package check

import (
	"slices"
	"strings"

	"gavel/internal/assurance"
	"gavel/internal/proof/checkfailure"
	"gavel/internal/proof/headline"
)

// Rebuildable reports whether new runs of the file's steps can count for the reader. They cannot if something is wrong,
// if the farm is not named, or if it is a trial farm that counts as one machine.
func (r *Report) Rebuildable() bool {
	return r.Genuine() && !slices.ContainsFunc(r.Failures, func(f string) bool {
		brief := checkfailure.ShortfallOf(r, f)
		return brief == headline.Unnamed || brief == headline.Trial
	})
}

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
