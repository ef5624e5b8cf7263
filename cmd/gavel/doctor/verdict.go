//go:build linux

package doctor

import (
	"context"
	"fmt"
	"slices"

	"gavel/internal/base/userns"
	"gavel/internal/protocol/trialfarm"
	"gavel/worker/engine"
)

// weakness describes the purpose and the limits of the weak sandbox named "process".
const weakness = "the weaker sandbox process, which is only for your own code. It has no /build, /tmp or loopback, and no packages, images, variation or releases"

// Verdict is a short form of gavel doctor's report, for commands that start workers.
type Verdict struct {
	// Sandbox is the kind of sandbox that starts on this machine, or "" if none does.
	Sandbox string
	// Lines are messages for the user: which isolation builds get, or why no sandbox starts, and how to fix that.
	Lines []string
	// Runs are the machine's tools that run in a build.
	Runs []string
	// Profiles lists the sandbox profiles that this machine can provide. A profile identifies how a sandbox behaves, as far
	// as a build can observe it.
	Profiles []string
}

// Try tests a kind of sandbox in a temporary directory below dir. If that sandbox does not start and orProcess is set,
// Try tests the weak sandbox "process" instead.
func Try(ctx context.Context, kind, dir string, orProcess bool) (*Verdict, error) {
	asked, err := examine(ctx, engine.RunnerConfig{Kind: kind, Dir: dir})
	if err != nil {
		return nil, err
	}
	if asked.Isolation != none || !orProcess {
		return verdict(asked, nil), nil
	}
	weak, err := examine(ctx, engine.RunnerConfig{Kind: trialfarm.Sandbox, Dir: dir})
	if err != nil {
		return nil, err
	}
	return verdict(weak, asked), nil
}

// verdict condenses the report r into a Verdict. If r is about the fallback sandbox, refused is the report about the
// full sandbox that did not start; otherwise it is nil.
func verdict(r, refused *report) *Verdict {
	v := &Verdict{Sandbox: r.Sandbox, Runs: r.Runs, Profiles: r.Profiles}
	line := fmt.Sprintf("builds run in the sandbox %s, with %s isolation", r.Sandbox, r.Isolation)
	switch {
	case r.Isolation == none && refused != nil:
		return &Verdict{Lines: []string{refused.failure(), r.failure()}}
	case r.Isolation == none:
		return &Verdict{Lines: []string{r.failure()}}
	case refused != nil:
		line = "builds run in " + weakness + ". The reason is that " + refused.failure()
	case r.Sandbox == trialfarm.Sandbox:
		line = "builds run in " + weakness
		if change := userns.Change(); change != "" {
			line += ". For a new farm with the full sandbox, " + change
		}
	case r.Isolation == weaker:
		line += ": gavel doctor says why"
	}
	v.Lines = slices.Concat([]string{line}, r.toolFailures)
	return v
}

// failure returns a message that explains why the sandbox does not start and how to fix that. The fix comes last,
// because it may be a command to copy.
func (r *report) failure() string {
	text := fmt.Sprintf("the sandbox %s does not start here (%s)", r.Sandbox, r.cause)
	if len(r.Changes) > 0 {
		text += ". To get it, " + r.Changes[0]
	}
	return text
}
