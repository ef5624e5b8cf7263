package transcript

import (
	"fmt"
	"slices"

	"gavel/internal/base/plural"
	"gavel/raftfsm/build"
)

// withNewcomers returns the drawn order of workers, followed by the extra workers that the build's record lists. An
// extra worker must have joined a private pool while the build ran, and must have become a validator. The independent
// party (operator or machine) to which it belongs must have no other role in the build.
func (j *judge) withNewcomers(drawn []build.Candidate) []build.Candidate {
	b := j.b
	if !j.house || !j.has(build.RuleNewcomersValidate) || len(b.Names) <= len(drawn) {
		return drawn
	}
	for i, c := range b.Names[len(drawn):] {
		_, eligible := j.eligible[c.Worker]
		seated := slices.ContainsFunc(j.attempts.seats, func(a indexedAttempt) bool { return a.Worker == c.Worker && a.Domain == c.Domain })
		first := slices.IndexFunc(b.Attempts, func(a build.Attempt) bool { return a.Worker == c.Worker })
		domain, _ := j.domainOf(c.Worker)
		if eligible || !seated || domain != c.Domain || b.Operator != "" && j.operators[c.Worker] == b.Operator ||
			slices.ContainsFunc(b.Attempts[:first], func(a build.Attempt) bool { return a.Domain == c.Domain && a.State != build.AttemptSilent }) {
			j.deviate(fmt.Sprintf("Build.Names[%d]", len(drawn)+i), "a validator that joined during the build, from an independent party with no other role in the build", show(c.Worker))
		}
	}
	j.notChecked("that %s rightly drawn: only the farm's log shows which workers were online", plural.Of(len(b.Names)-len(drawn), "validator that joined while the build ran was", "validators that joined while the build ran were"))
	return slices.Concat(drawn, b.Names[len(drawn):])
}

// lackedWorkers reports whether the build expired for lack of workers. Such a build may expire before its deadline.
func (j *judge) lackedWorkers() bool {
	if !j.has(build.RuleBuildsAwaitWorkers) || j.b.Reason != build.ReasonNoWorkers || len(j.b.Attempts) > 0 {
		return false
	}
	j.notChecked("that the pool had too few workers until the build ended: only an audit of the log can check this")
	return true
}
