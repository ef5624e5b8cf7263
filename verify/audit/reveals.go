package audit

import (
	"fmt"

	"gavel/internal/base/plural"
	"gavel/raftfsm/build"
)

// reveals counts the results that the replay has compared with their commitments.
type reveals struct {
	matched, mismatched uint64
	// copyable says that a commitment did not rule out a copy: a worker had a digest without its files, or a challenge
	// repeated a build whose result was public.
	copyable bool
}

// add counts the runs of a build. Its record must come from the replay, whose state machine has hashed each revealed result again.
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

// commitments says what the audit found about commit and reveal. It returns "" if the audit has no finding.
func (r *Report) commitments() string {
	n, scope := r.reveals, ""
	if r.Resumed > 0 {
		scope = " since the earlier audit"
	}
	switch {
	case !r.Clean(), n == reveals{} && (r.Resumed == 0 || r.Builds == 0):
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
