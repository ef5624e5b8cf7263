package client

import (
	"gavel/raftfsm/build"
)

// These are the exit statuses of gavel. Report.ExitStatus returns them too, so that a
// program that uses this package can exit like gavel submit.
const (
	ExitDone       = 0 // the build's command succeeded and its result is verified, or another subcommand succeeded
	ExitFailed     = 1 // the build's command failed, or its result depends on the environment, or the subcommand failed
	ExitUsage      = 2 // bad usage, or refused before anything ran
	ExitUnverified = 3 // a build without a verified result
	ExitNoFarm     = 4 // no farm answers
	ExitUnexpected = 5 // a verified result that differs from the published digest
	// ExitInterrupted says that a signal, such as Ctrl-C, ended gavel. A submitted build continues.
	ExitInterrupted = 130
)

// ExitStatus returns the exit status of gavel submit for this report. warn is true for --on-unverified warn.
func (r *Report) ExitStatus(warn bool) int {
	if r.Contradicted || r.WithdrawnBy != "" || r.Stopped() {
		return ExitUnverified
	}
	switch r.Verdict {
	case build.Agreed.String(), build.Judged.String(), build.Unsampled.String():
		switch {
		case r.Failed(), r.dependsOnEnvironment():
			return ExitFailed
		case r.variationInconclusive() && !warn:
			return ExitUnverified
		case r.differsFromExpected():
			return ExitUnexpected
		}
		return ExitDone
	}
	if warn {
		return ExitDone
	}
	return ExitUnverified
}
