package audit

import (
	"fmt"

	"gavel/internal/base/plural"
	"gavel/raftfsm/build"
)

// reveals counts the results that the replay has compared with their commitments.
type reveals struct {
	matched, mismatched uint64
	// copyable is true if the commitments did not rule out that a worker copied a result. That is the case if a worker knew
	// a digest but lacked the files, or if a challenge repeated a build whose result was already public.
	copyable bool
}

// add counts the revealed results of a build. b must come from the replay, whose state machine has compared each
// revealed result with its commitment.
func (n *reveals) add(b *build.Build) {
	for i := range b.Attempts {
		switch b.Attempts[i].State {
		case build.AttemptOpened, build.AttemptLimited:
			n.matched++
			n.copyable = n.copyable || b.Attempts[i].LackedBytes || b.Contest != nil
		case build.AttemptMismatched:
			n.mismatched++
		}
	}
}

// commitments returns the report's line on whether the revealed results matched their commitments. It returns "" if the
// audit found a violation or has nothing to say.
func (r *Report) commitments() string {
	n, scope := r.reveals, ""
	if r.Resumed > 0 {
		scope = " since the earlier audit"
	}
	switch {
	case !r.noViolation(), n == reveals{} && (r.Resumed == 0 || r.Builds == 0):
		return ""
	case n == reveals{}:
		return "commitments: no new result to check; an earlier audit has checked the others"
	}
	text := fmt.Sprintf("commitments: %s checked%s", plural.Count(n.matched+n.mismatched, "revealed result"), scope)
	if n.mismatched > 0 {
		return fmt.Sprintf("%s; the farm rejected %d that did not match", text, n.mismatched)
	}
	text += ", and each matches its commitment"
	if n.copyable {
		return text
	}
	return text + ". No machine could copy another's result"
}
