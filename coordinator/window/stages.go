package window

import (
	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/sizing"
	"gavel/raftfsm/build"
)

// stageNames are the stages that a build passes.
var stageNames = []string{"Queue", "Auction", "Run", "Draw", "Rebuild", "Verdict"}

// stageOf returns the index in stageNames of a build state's name.
func stageOf(state string) int {
	for i, states := range [][]build.State{
		{build.Queued}, {build.Bidding, build.Revealing}, {build.Awarded, build.Running},
		{build.Committed, build.Drawn, build.Challenged}, {build.Validating, build.Unsealing, build.Recheck, build.Panel},
	} {
		for _, s := range states {
			if s.String() == state {
				return i
			}
		}
	}
	return len(stageNames) - 1
}

// shownBuild is a build with what pages say about it.
type shownBuild struct {
	*gavelv1.Build
	Waiting []string // why it is queued
}

// Failure says how the command failed; it is empty if it did not.
func (b shownBuild) Failure() string {
	if b.Stopped() {
		return ""
	}
	return client.Failure(b.Status, b.ExitCode)
}

// Stopped reports whether a rate pool ended the command before its timeout.
func (b shownBuild) Stopped() bool { return b.Status == sizing.Stopped }

// Bill is nil unless it is a settled build of a rate pool.
func (b shownBuild) Bill() *client.Bill { return client.NewBill(b.Build) }

// Doing says what happens to a build without a verdict.
func (b shownBuild) Doing() string {
	what, _ := client.Doing(b.Build)
	return what
}

// TookMillis is the farm time from the submission to the verdict.
func (b shownBuild) TookMillis() int64 { return b.VerdictMillis - b.SubmittedMillis }

// Tone is the CSS class for the verdict.
func (b shownBuild) Tone() string {
	if b.Stopped() {
		return "warn"
	}
	switch b.Verdict {
	case "":
		return "busy"
	case build.Agreed.String(), build.Judged.String(), build.Upheld.String():
		return "good"
	case build.Failed.String(), build.Refuted.String(), build.NonDeterministic.String():
		return "bad"
	}
	return "warn"
}

// Differs reports whether the workers had more than one result.
func (b shownBuild) Differs() bool {
	results := map[string]bool{}
	for _, a := range b.Attempts {
		if len(a.Result) > 0 {
			results[string(a.Result)] = true
		}
	}
	return len(results) > 1
}
