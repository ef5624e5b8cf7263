package jobs

import (
	"fmt"
	"slices"
	"strings"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/internal/display/words"
	"gavel/internal/project/jobrun"
	"gavel/internal/release/verifying"
	"gavel/raftfsm/build"
)

// varyClock asks the validators to build one job of a release with a different date, if the commit's gavel.toml sets
// vary-clock. That shows whether the result depends on the date. It returns an error if the job's timeout is too long
// for that.
//
// If nothing asks for a different date, it prints a warning, unless this run repeats a release on another farm.
func (r *run) varyClock(t *jobrun.Task) error {
	c, o := r.release.commit, t.Order
	const longestMillis = build.MaxTimeoutMillis / build.VariedBuilds
	switch {
	case c.VaryClock && o.Action.TimeoutMillis > longestMillis:
		return cli.Refused(c.Locate(t.Wrong("has a timeout above %s, so validators cannot vary its clock: lower the timeout, or remove vary-clock from [release]", words.LastingMillis(longestMillis))))
	case c.VaryClock:
		t.Clock, o.Vary = o.Vary == 0, o.Vary|build.VaryClock
	case o.Vary&build.VaryClock == 0 && r.release.first == nil:
		r.note(t, "warning: %s. To find that out, add vary-clock = true to [release]", verifying.Clock{}.Doubt())
	}
	return nil
}

// clockOf counts the validators of a build whose result did, and did not, change with the clock.
func clockOf(report *client.Report) verifying.Clock {
	name := build.VaryClock.String()
	c := verifying.Clock{Asked: slices.Contains(report.Varied, name)}
	for _, s := range report.Varying() {
		if slices.Contains(s.DependsOn, name) {
			c.Dependent++
		} else if s.Finding == build.FindSame.String() && slices.Contains(s.Tried, name) {
			c.Same++
		}
	}
	return c
}

// judgeTask returns the outcome of the task's build.
//
// Validators may run the build in a varied environment, such as with another date. If the job's own option `vary` asks
// for that, the job fails as soon as one validator finds that the result depends on the variation, as in gavel submit.
// If only vary-clock in the table [release] asks for it, two validators must find that.
func judgeTask(t *jobrun.Task) client.Outcome {
	report := *t.Report
	if t.Clock && !clockOf(t.Report).Dated() {
		report.Varied = nil
	}
	return report.Judge()
}

// explainClock gives advice if the result of a release's task depends on the clock, or may depend on it.
func (r *run) explainClock(t *jobrun.Task) {
	switch c := clockOf(t.Report); {
	case r.release == nil || !c.Asked:
	case c.Dated():
		t.Report.Reason = fmt.Sprintf("%s. %d validators got another result 13 months ahead, so nobody could rebuild this release later. "+
			"Let the build take its dates from $SOURCE_DATE_EPOCH, which is the commit's time", strings.TrimRight(t.Report.Reason, ". "), c.Dependent)
	case t.ExitStatus != client.ExitDone || c.Doubt() == "":
	case c.Dependent > 0:
		r.note(t, "warning: in job %s, %s. Let the build take its dates from $SOURCE_DATE_EPOCH", t.Name, c.Doubt())
	default:
		r.note(t, "warning: in job %s, %s. Their sandbox may be unable to change the clock, or the job fails or hangs when it is traced. `gavel status %s%s` shows what each found",
			t.Name, c.Doubt(), client.ShortID(t.Report.Build), r.farm.Again())
	}
}
