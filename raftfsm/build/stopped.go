package build

import (
	"slices"

	"gavel/internal/assurance"
)

// Stopped says that a rate pool ended the build at its multiple of the declared time, before the action's own timeout.
// That says nothing about the action, so such a build answers no later submission. It also counts if only some runs
// were stopped and no result was verified.
func (b *Build) Stopped(pool *Pool) bool {
	if b.Verdict == 0 || b.Verdict == Cancelled || b.Contest != nil || pool.LimitMillis(&b.Terms) == b.Terms.TimeoutMillis {
		return false
	}
	late := func(a Attempt) bool { return a.State == AttemptOpened && a.Opening.Summary.Status == StatusTimeout }
	if agreeing := b.Agreeing(); len(agreeing) > 0 && b.Verdict.Assured() == assurance.Reproduced {
		return late(b.Attempts[agreeing[0]])
	}
	return slices.ContainsFunc(b.Attempts, late)
}
