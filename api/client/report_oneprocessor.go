package client

import (
	"slices"
	"time"

	reapi "gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/protocol/buildsize"
	"gavel/raftfsm/build"
)

// slowRun is the run time from which more processors are worth a line in the report.
const slowRun = time.Minute

// slowUnderDefaultCPUs reports whether a delivered build ran long or hit its timeout, under a sandbox profile that
// limits a command without --cpus.
func slowUnderDefaultCPUs(b *gavelv1.Build) bool {
	if !b.Delivered || buildsize.DefaultCPUMillis(b.SandboxProfile) == 0 {
		return false
	}
	long := func(a *gavelv1.Attempt) bool { return a.Seat == 0 && a.WorkedMillis >= slowRun.Milliseconds() }
	return b.Status == build.StatusTimeout.String() || slices.ContainsFunc(b.Attempts, long)
}

// oneProcessorAdvice returns the text for Report.OneProcessor. It returns "" if the action has a limit of CPUs, or if it
// is empty because the farm has deleted it. It also returns "" for a shift, whose rows have limits of their own.
func oneProcessorAdvice(a *reapi.Action) string {
	if len(a.Argv) == 0 || a.Rows() > 0 || a.Limits.CPUMillis != 0 {
		return ""
	}
	return "the command ran on one processor, which is the pool's default: ask for more with --cpus"
}
