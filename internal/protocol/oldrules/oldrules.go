// Package oldrules knows under which rules a farm still takes new builds. Older rules have known holes. The state
// machine keeps them all the same, because running builds and the replay of a log depend on them.
package oldrules

import (
	"fmt"

	"gavel/raftfsm/build"
)

// oldest are the oldest rules under which a farm takes new builds.
const oldest = build.Rule(build.RulesSized)

// Refusal says why a farm under these rules takes no new builds, and names the cure. It returns "" if the farm takes them.
func Refusal(r build.Rules) string {
	if r.Has(oldest) {
		return ""
	}
	return fmt.Sprintf("the farm has rules %d, and takes new builds only under rules %d or newer. Its admin switches with: gavel cluster rules newest",
		max(r, build.RulesFirst), oldest.Since())
}
