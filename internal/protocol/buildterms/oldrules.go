package buildterms

import (
	"fmt"

	"gavel/raftfsm/build"
)

// oldestRules are the oldest rules under which a farm takes new builds. Older rules have known holes. The state
// machine keeps them all the same, because running builds and the replay of a log depend on them.
const oldestRules = build.Rule(build.RulesSized)

// OldRulesRefusal says why a farm under these rules takes no new builds, and names the cure. It returns "" if the farm takes them.
func OldRulesRefusal(r build.Rules) string {
	if r.Has(oldestRules) {
		return ""
	}
	return fmt.Sprintf("the farm has rules %d, and takes new builds only under rules %d or newer. Its admin switches with: gavel cluster rules newest",
		max(r, build.RulesFirst), oldestRules.Since())
}
