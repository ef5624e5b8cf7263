package client

import (
	"errors"
	"fmt"

	"gavel/internal/display"
	"gavel/internal/display/words"
	"gavel/internal/proof/requirement"
	"gavel/raftfsm/build"
)

// These are the exit statuses of gavel. Report.ExitStatus returns them too, so that a
// program that uses this package can exit like gavel submit.
const (
	ExitDone       = 0 // the build's command succeeded and its result is verified, or another subcommand succeeded
	ExitFailed     = 1 // something is wrong with the build or its result, or the subcommand failed
	ExitUsage      = 2 // bad usage, or refused before anything ran
	ExitUnverified = 3 // a build without a verified result
	ExitNoFarm     = 4 // no farm answers
	ExitUnexpected = 5 // a verified result that differs from the published digest
	// ExitInterrupted says that a signal, such as Ctrl-C, ended gavel. A submitted build continues.
	ExitInterrupted = 130
)

// Conclusion tells a result that is wrong from one that has too little evidence. It is the verdict that a check gives.
type Conclusion = requirement.Verdict

// These are the values of Conclusion.
const (
	ConclusionVerified    = requirement.Verified
	ConclusionUnconfirmed = requirement.Unconfirmed // too little evidence
	ConclusionFailed      = requirement.Failed      // something is wrong
)

// Outcome says how a build has ended for its requester. It decides the exit status of gavel submit, wait, run, release
// and download. The farm's verdict says less: machines can agree on a failure.
type Outcome string

// These are the values of Outcome. The table `meanings` explains them.
const (
	OutcomeVerified     Outcome = "verified"
	OutcomeUnsampled    Outcome = "unsampled"
	OutcomeOnlyWarm     Outcome = "only-warm"
	OutcomeUnconfirmed  Outcome = "unconfirmed"
	OutcomeNotVaried    Outcome = "not-varied"
	OutcomeFlaky        Outcome = "flaky"
	OutcomeMismatched   Outcome = "mismatched"
	OutcomeContradicted Outcome = "contradicted"
	OutcomeStopped      Outcome = "stopped"
	OutcomeNoResult     Outcome = "no-result"
	OutcomeUnfinished   Outcome = "unfinished"
	OutcomeFailed       Outcome = "failed"
	OutcomeTestFailed   Outcome = "test-failed"
	OutcomeUnreadReport Outcome = "unread-report"
	OutcomeDependent    Outcome = "dependent"
	OutcomeWithdrawn    Outcome = "withdrawn"
	OutcomeUnexpected   Outcome = "unexpected"
)

// meaning is what follows from an outcome.
type meaning struct {
	status     int
	warned     int // the status with --on-unverified warn
	conclusion Conclusion
	clause     string
}

// meanings has every outcome. A sampled or warm build has status 0, because its order asked for no more.
var meanings = map[Outcome]meaning{
	OutcomeVerified:     {ExitDone, ExitDone, ConclusionVerified, "the result is verified"},
	OutcomeUnsampled:    {ExitDone, ExitDone, ConclusionUnconfirmed, "no other machine was asked to build it again"},
	OutcomeOnlyWarm:     {ExitDone, ExitDone, ConclusionUnconfirmed, "the result was only built warm"},
	OutcomeUnconfirmed:  {ExitUnverified, ExitDone, ConclusionUnconfirmed, "the result is not verified"},
	OutcomeNotVaried:    {ExitUnverified, ExitDone, ConclusionUnconfirmed, "no validator could vary the environment"},
	OutcomeFlaky:        {ExitUnverified, ExitUnverified, ConclusionUnconfirmed, "the command failed on some machines"},
	OutcomeMismatched:   {ExitUnverified, ExitUnverified, ConclusionUnconfirmed, "the result is not verified, and an output is not what --expect says"},
	OutcomeStopped:      {ExitUnverified, ExitUnverified, ConclusionUnconfirmed, "the pool stopped the command"},
	OutcomeNoResult:     {ExitUnverified, ExitUnverified, ConclusionUnconfirmed, "the farm delivered no result"},
	OutcomeUnfinished:   {ExitUnverified, ExitUnverified, ConclusionUnconfirmed, "there is no result yet"},
	OutcomeFailed:       {ExitFailed, ExitFailed, ConclusionFailed, "the command failed"},
	OutcomeTestFailed:   {ExitFailed, ExitFailed, ConclusionFailed, "a report has a failed test"},
	OutcomeUnreadReport: {ExitFailed, ExitFailed, ConclusionFailed, "a report of tests cannot be read"},
	OutcomeDependent:    {ExitFailed, ExitFailed, ConclusionFailed, "the result depends on the environment"},
	OutcomeContradicted: {ExitFailed, ExitFailed, ConclusionFailed, "more machines contradict the result than confirm it"},
	OutcomeWithdrawn:    {ExitFailed, ExitFailed, ConclusionFailed, "the result was withdrawn later"},
	OutcomeUnexpected:   {ExitUnexpected, ExitUnexpected, ConclusionFailed, "an output is not what --expect says"},
}

// Judge returns the outcome of a build. It measures the build by what its own order asked for.
func (r *Report) Judge() Outcome {
	switch {
	case r.WithdrawnBy != "":
		return OutcomeWithdrawn
	case r.Contradicted:
		return OutcomeContradicted
	case r.Stopped():
		return OutcomeStopped
	case r.Verdict == "", !r.Delivered && !r.ended():
		return OutcomeUnfinished
	case !r.Delivered && !r.Failed():
		return OutcomeNoResult
	case r.flaky && !r.confirmed():
		return OutcomeFlaky
	case r.Failed(), r.hasFailedRow():
		return OutcomeFailed
	case r.hasFailedTest():
		return OutcomeTestFailed
	case r.hasUnreadReport():
		return OutcomeUnreadReport
	case r.dependsOnEnvironment(), r.confirmed() && r.found(build.FindUnstable):
		return OutcomeDependent
	case !r.confirmed() && r.differsFromExpected():
		return OutcomeMismatched
	case !r.confirmed():
		return OutcomeUnconfirmed
	case r.differsFromExpected():
		return OutcomeUnexpected
	case len(r.Varied) > 0 && !r.found(build.FindSame):
		return OutcomeNotVaried
	case r.Verdict == build.Unsampled.String():
		return OutcomeUnsampled
	case r.WarmOnly:
		return OutcomeOnlyWarm
	}
	return OutcomeVerified
}

// ended reports whether the farm has nothing more to deliver.
func (r *Report) ended() bool {
	return r.State == build.Settled.String() || r.State == build.Pricing.String()
}

// confirmed reports whether the result got the check that its order asked for.
func (r *Report) confirmed() bool {
	switch r.Verdict {
	case build.Agreed.String(), build.Judged.String():
		return !r.onlyCopied
	}
	return r.Verdict == build.Unsampled.String()
}

// hasFailedRow reports whether an action of a shift has failed. The shift's own command succeeds all the same.
func (r *Report) hasFailedRow() bool {
	return r.Overview != nil && r.Overview.Outcome == display.Failed && len(r.Expected) == 0
}

// hasFailedTest reports whether a JUnit report has a failed test. A report can fail a build, and never pass it.
func (r *Report) hasFailedTest() bool { return r.Tests != nil && r.Tests.Failed > 0 }

// hasUnreadReport reports whether a JUnit report cannot be read whole, so that it may hide a failed test.
func (r *Report) hasUnreadReport() bool { return r.Tests != nil && len(r.Tests.Unread) > 0 }

// ExitStatus returns the exit status for an outcome. warn is true for --on-unverified warn, which excuses only the
// missing confirmation of a command that succeeded.
func (o Outcome) ExitStatus(warn bool) int {
	m, known := meanings[o]
	switch {
	case !known:
		return ExitUnverified
	case warn:
		return m.warned
	}
	return m.status
}

// Conclusion says whether something is wrong with a build, or its evidence is too little. No flag changes it.
func (o Outcome) Conclusion() Conclusion { return meanings[o].conclusion }

// Clause explains the outcome in a few words.
func (o Outcome) Clause() string { return meanings[o].clause }

// ExitStatus returns the exit status of gavel for this report. warn is true for --on-unverified warn.
func (r *Report) ExitStatus(warn bool) int { return r.Judge().ExitStatus(warn) }

// Err returns an error that says why the build has not passed. It is nil if ExitStatus(false) is 0.
func (r *Report) Err() error {
	if r.ExitStatus(false) == ExitDone {
		return nil
	}
	if r.WithdrawnBy != "" { // the report's reason is about the verdict
		return fmt.Errorf("build %s: %s, because challenge %s found a different result", ShortID(r.Build), OutcomeWithdrawn.Clause(), r.WithdrawnBy)
	}
	return errors.New(words.Sentences("build "+ShortID(r.Build)+": "+r.Judge().Clause(), r.ReasonBesideLog()))
}

// FailedTests returns an error if the build has failed only by its reports of tests. No attestation covers these reports,
// so only a check that asks the farm about the build can see that.
func (r *Report) FailedTests() error {
	if o := r.Judge(); o != OutcomeTestFailed && o != OutcomeUnreadReport {
		return nil
	}
	return r.Err()
}

// SetOutcome sets the fields Outcome and Conclusion.
func (r *Report) SetOutcome(o Outcome) {
	r.Outcome = o
	r.Conclusion = o.Conclusion()
}
