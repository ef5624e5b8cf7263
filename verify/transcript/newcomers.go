package transcript

import (
	"fmt"
	"slices"

	"gavel/raftfsm/build"
)

// withNewcomers returns a permutation with the recorded names behind it, if they may be those of workers who came
// to a private pool while the build ran. Each must hold a seat, in a domain that has no other part in the build.
func (j *judge) withNewcomers(drawn []build.Candidate) []build.Candidate {
	b := j.b
	if !j.house || !j.has(build.RuleNewcomersValidate) || len(b.Names) <= len(drawn) {
		return drawn
	}
	for i, c := range b.Names[len(drawn):] {
		_, eligible := j.eligible[c.Worker]
		seated := slices.ContainsFunc(j.attempts.seats, func(a at) bool { return a.Worker == c.Worker && a.Domain == c.Domain })
		first := slices.IndexFunc(b.Attempts, func(a build.Attempt) bool { return a.Worker == c.Worker })
		domain, _ := j.domainOf(c.Worker)
		if eligible || !seated || domain != c.Domain || b.Operator != "" && j.operators[c.Worker] == b.Operator ||
			slices.ContainsFunc(b.Attempts[:first], func(a build.Attempt) bool { return a.Domain == c.Domain && a.State != build.AttemptSilent }) {
			j.deviate(fmt.Sprintf("Build.Names[%d]", len(drawn)+i), "a validator that came later, of an independent party with no other role in the build", show(c.Worker))
		}
	}
	j.notChecked("the draw of %d validators that came while the build ran: the farm's log shows who was there", len(b.Names)-len(drawn))
	return slices.Concat(drawn, b.Names[len(drawn):])
}

// lackedWorkers says that a build may have ended before its deadline, because no workers came for it.
func (j *judge) lackedWorkers() bool {
	if !j.has(build.RuleBuildsAwaitWorkers) || j.b.Reason != build.ReasonNoWorkers || len(j.b.Attempts) > 0 {
		return false
	}
	j.notChecked("that the pool had too few workers until the build ended: the farm's log shows it")
	return true
}
