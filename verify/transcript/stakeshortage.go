package transcript

import (
	"fmt"
	"slices"

	"gavel/internal/base/plural"
	"gavel/raftfsm/build"
)

// This file checks the draws of builds for which some workers lack the stake (PROTOCOL 7.1 and 7.6). The other rules of
// build.RulesSecured are in limited.go and supplements.go.

// colluders returns how many of the given number of independent parties are assumed to collude: the share Params.GammaPPM, rounded up.
func (j *judge) colluders(others int) int {
	return int(min(uint64(others), (uint64(j.t.Params.GammaPPM)*uint64(others)+ppm-1)/ppm))
}

// checkPresent checks Build.Present, the number of independent parties that could have run the build if stake did not
// matter. That number includes the eligible parties. It is set only if the requester declared what a forgery would gain
// (the value at risk).
func (j *judge) checkPresent() {
	b := j.b
	domains := max(b.Domains, b.Classes.Domains)
	switch {
	case !j.has(build.RuleStakeWidelyHeld):
	case b.Contest != nil || b.Terms.ValueAtRisk == 0 || len(b.Eligible) == 0:
		expect(j, "Build.Present", 0, b.Present)
	case b.Present < domains || int64(b.Present-domains)*ppm > int64(j.t.Params.GammaPPM)*int64(b.Present):
		j.deviatef("Build.Present", fmt.Sprintf("at least the %d eligible independent parties (the share of other parties in the total must not exceed Params.GammaPPM)", domains), "%d", b.Present)
	default:
		j.notChecked("that %d independent parties were available for the build, counting those with too little stake", b.Present)
	}
}

// checkUnstaked checks Build.Unstaked, which lists the validators' runs for which no stake was locked. That happens if
// other builds have already locked the worker's stake.
func (j *judge) checkUnstaked() {
	last := int64(-1)
	for i, n := range j.b.Unstaked {
		field := fmt.Sprintf("Build.Unstaked[%d]", i)
		switch {
		case int64(n) <= last:
			j.deviatef(field, fmt.Sprintf("an index above %d", last), "%d", n)
		case int64(n) >= int64(len(j.b.Attempts)) || j.b.Attempts[n].Round == build.RoundRecheck || j.b.Attempts[n].Seat == 0 || j.b.Stake == 0:
			j.deviatef(field, "the index of a validator's or panel member's attempt, in a build with a stake", "%d", n)
		}
		last = max(last, int64(n))
	}
	if n := len(j.b.Unstaked); n > 0 {
		j.notChecked("that the stake of %s was locked by other builds, and that they have since paid any fine or slash", plural.Of(n, "drawn worker", "drawn workers"))
	}
}

// staked reports whether stake was locked for an attempt.
func (j *judge) staked(index int) bool { return !slices.Contains(j.b.Unstaked, uint32(index)) }
