package jobs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"gavel/api/client"
	"gavel/cmd/gavel/builds"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/ui"
	"gavel/internal/assurance"
	"gavel/internal/display/words"
	"gavel/internal/project/jobfile"
	"gavel/internal/project/jobrun"
	"gavel/internal/project/placeoutputs"
)

// The terminal size for which the report is laid out. A run with a few jobs fits into it, including the shell's
// prompts.
const (
	columns, rows   = 80, 22
	leastErrorLines = 8 // an error comes after some lines of context
	leastLogRows    = 5 // of a failed job, however many there are
)

// Result is the JSON output of gavel run.
type Result struct {
	ExitStatus int `json:"exit_status"`
	// Verdict is "failed" if something is wrong with any job, or with writing the results. Otherwise it is "unconfirmed"
	// if any job has too little evidence, also if a flag or the job's own options accept that.
	Verdict client.Conclusion `json:"verdict"`
	Jobs    []JobResult       `json:"jobs"`
	// Cost is the sum of the jobs' costs, in micro-credits. It is null if one of them is.
	Cost *int64 `json:"cost"`
	// OverTotal names the jobs that did not run because of --total.
	OverTotal []string `json:"over_total,omitempty"`
	// Release is set if gavel release has written its folder, or gavel rebuild --farm has found equal results.
	Release *ReleaseResult `json:"release,omitempty"`
	// NotRun names the jobs of the file that are no part of the release. Only gavel release sets it.
	NotRun []string `json:"not_run,omitempty"`
}

// JobResult is the outcome of one job in the JSON output of gavel run.
type JobResult struct {
	Name   string         `json:"name"`
	State  string         `json:"state"` // ok, failed, unverified, error or skipped
	Cached bool           `json:"cached"`
	Millis int64          `json:"millis"`
	Cost   *int64         `json:"cost"` // of all tries, in micro-credits; null if it is not known yet
	Error  string         `json:"error,omitempty"`
	Report *client.Report `json:"report,omitempty"` // as gavel submit --json prints it
	// Warning is set if the state is ok, but the job's JUnit reports show no test that ran.
	Warning string `json:"warning,omitempty"`
	// NotWritten lists the job's outputs and reports that gavel run did not write into the project.
	NotWritten []client.Unwritten `json:"not_written,omitempty"`
}

func nameWidth(tasks []*jobrun.Task) (width int) {
	for _, t := range tasks {
		width = max(width, len(t.Name))
	}
	return min(width, 30)
}

// failingTests returns a sentence that names a task's failed tests, with the full stop before it, or "".
func failingTests(t *jobrun.Task) string {
	if tests := t.Report.Tests; tests != nil && len(tests.Failing) > 0 {
		return ". These tests failed: " + words.Paths(tests.Failing)
	}
	return ""
}

// resultWord returns the word for a task's result: its state, or "warning" in place of an "ok" that has one.
func resultWord(t *jobrun.Task) string {
	if t.Warning() != "" {
		return "warning"
	}
	return t.State
}

// warnedTasks returns the tasks that have passed with a warning.
func (r *run) warnedTasks() []*jobrun.Task {
	return slices.DeleteFunc(slices.Clone(r.Tasks), func(t *jobrun.Task) bool { return t.Warning() == "" })
}

// warnedClause returns the clause of a closing summary that names the jobs with a warning, or "".
func (r *run) warnedClause() string {
	var names []string
	for _, t := range r.warnedTasks() {
		names = append(names, t.Name)
	}
	if len(names) == 0 {
		return ""
	}
	return " with a warning about " + words.Paths(names)
}

func (r *run) showWarnings() {
	for _, t := range r.warnedTasks() {
		r.term.Print("%s in job %s, %s", r.term.Paint(cli.Yellow, "warning:"), t.Name, t.Warning())
	}
}

// taskDuration returns a task's duration as text, or "cached" if its result came from the cache.
func taskDuration(t *jobrun.Task) string {
	switch {
	case t.Cached():
		return "cached"
	case t.Report == nil:
		return ""
	}
	return words.Lasting(max(time.Second, t.Took.Round(time.Second)))
}

// describeTask returns a short description of a task's result. If badge is true, it shows the verification as a trust badge,
// as the closing summary does.
func describeTask(t *jobrun.Task, badge bool) string {
	r := t.Report
	if t.State == jobrun.Skipped {
		return t.Err.Error()
	}
	if r == nil {
		return ""
	}
	var parts []string
	if t.State == jobrun.Passed && len(t.Outputs()) > 0 {
		parts = append(parts, words.Paths(t.Outputs()))
	}
	if r.Failed() {
		parts = append(parts, client.Failure(r.Status, r.ExitCode))
	}
	if r.Tests != nil {
		parts = append(parts, r.Tests.String())
	}
	if r.WarmOnly {
		parts = append(parts, "only built warm")
	}
	same := 0
	for _, s := range slices.Concat(r.Validators, r.Panel) {
		if s.Agreed {
			same++
		}
	}
	switch {
	case badge && (t.State == jobrun.Passed || len(r.Overview.Rejected) > 0):
		parts = append(parts, r.Overview.Badge())
	case t.State != jobrun.Passed:
	case judgeTask(t).ExitStatus(false) != client.ExitDone:
		parts = append(parts, "NOT verified")
	case t.Proved: // the workers of a release may share a machine, and its last lines count the machines
		parts = append(parts, "confirmed by "+words.Count(r.Overview.ReproducedBy, "other worker"))
	case same == 0:
		parts = append(parts, "not rebuilt")
	default:
		parts = append(parts, assurance.ReproducedBy(same))
	}
	return strings.Join(parts, "; ")
}

// show prints the line of a task that has ended.
func (r *run) show(t *jobrun.Task) {
	colour, word := cli.Red, strings.ToUpper(resultWord(t))
	switch {
	case t.Warning() != "":
		colour = cli.Yellow
	case t.State == jobrun.Passed:
		colour, word = cli.Green, t.State
	case t.State == jobrun.Skipped:
		colour, word = cli.Yellow, t.State
	}
	if t.Report != nil && len(t.Report.Poisoned) > 0 {
		r.term.Say("warning: in job %s, %s got different results with and without the warm cache. The cache was poisoned, or the job is not deterministic", t.Name, strings.Join(t.Report.Poisoned, ", "))
	}
	if t.Report != nil && t.Report.OneProcessor != "" && !t.Cached() {
		r.term.Say("in job %s, %s", t.Name, jobfile.SpellFields(t.Report.OneProcessor))
	}
	if t.State == jobrun.Passed && len(t.Report.MissingReports) > 0 {
		r.term.Say("job %s did not make these reports: %s", t.Name, words.Paths(t.Report.MissingReports))
	}
	rest := strings.TrimRight(fmt.Sprintf("%-*s  %6s  %s", nameWidth(r.Tasks), t.Name, taskDuration(t), describeTask(t, r.brief)), " ")
	word = fmt.Sprintf("%-7s", word)
	if r.json {
		r.term.Say("%s %s", word, rest)
		return
	}
	r.term.Print("%s %s", r.term.Paint(colour, word), rest)
}

// failureReason returns the reason why a task did not succeed.
func failureReason(t *jobrun.Task) string {
	if t.Err != nil {
		return jobfile.SpellFields(t.Err.Error())
	}
	why := jobfile.SpellFields(t.Report.ReasonBesideLog()) // the log follows
	x, tests := t.Report.FailingRun, t.Report.Tests
	named := x != nil && x.Differences != nil && tests != nil && slices.Equal(x.Differences.OnlyHere, tests.Failing)
	if !named {
		why += failingTests(t)
	}
	if t.Report.Outcome == client.OutcomeFlaky && len(t.Outputs()) == 0 && t.Recipe == nil {
		return words.Sentences(why, `Every run of a job must pass. To run this job only once, give it verify = "never"`)
	}
	return why
}

// failedTasks returns the tasks that were started and did not succeed. It omits skipped tasks.
func (r *run) failedTasks() (all []*jobrun.Task) {
	for _, t := range r.Tasks {
		if t.State != jobrun.Passed && t.State != jobrun.Skipped {
			all = append(all, t)
		}
	}
	return all
}

// finish writes the results into the project, or into the release's folder. It then prints the failures and the closing
// summary.
func (r *run) finish(ctx context.Context) error {
	var problems []error
	result := Result{NotRun: r.notRun(), Cost: r.cost(), OverTotal: r.overTotal()}
	for _, t := range r.Tasks {
		problems = append(problems, t.Unproved)
		if r.release == nil {
			problems = append(problems, writeResults(t, r.term, r.farm))
		}
		j := JobResult{Name: t.Name, State: t.State, Cached: t.Cached(), Millis: t.Took.Milliseconds(), Cost: t.Cost(), Report: t.Report, Warning: t.Warning(), NotWritten: t.Unwritten}
		if t.Err != nil {
			j.Error = failureReason(t)
		}
		result.Jobs, result.ExitStatus = append(result.Jobs, j), builds.Worst(result.ExitStatus, t.ExitStatus)
	}
	problems = append(problems, placeoutputs.ChangedError(r.unwritten()))
	if r.release != nil && result.ExitStatus == client.ExitDone {
		problems = append(problems, r.publish(ctx))
		result.Release = r.release.result
	}
	if r.summary != "" {
		problems = append(problems, r.summarise(ctx))
	}
	err := errors.Join(problems...)
	if err != nil {
		result.ExitStatus = builds.Worst(result.ExitStatus, client.ExitFailed)
	}
	result.Verdict = r.verdict(err)
	r.voice.Show(ctx, r.farm, r.page())
	switch {
	case r.json:
		err = errors.Join(err, r.term.JSON(result))
	case r.brief:
		r.end(ctx, err)
		err = nil // the ending has it
	default:
		r.showFailures(rows - len(r.Tasks) - 2 - r.unwrittenRows())
		if len(r.failedTasks()) > 0 {
			r.term.Print("")
		}
		r.showWarnings()
		r.showUnwritten()
		r.term.Print("%s", r.total())
	}
	if len(result.OverTotal) > 0 && !r.json {
		r.term.Print("Not run within --total %s: %s. Raise --total, or lower the jobs' max-price or budget", r.maxCost.Value, strings.Join(result.OverTotal, ", "))
	}
	if len(result.NotRun) > 0 && !r.json {
		r.term.Print("%s", notRunLine(result.NotRun))
	}
	if result.Release != nil && !r.json {
		r.showRelease()
	}
	if at := slices.IndexFunc(r.Tasks, func(t *jobrun.Task) bool { return t.ExitStatus == client.ExitUsage }); at >= 0 && r.voice.Quiet {
		err = errors.Join(err, fmt.Errorf("%s: %s", r.Tasks[at].Name, failureReason(r.Tasks[at])))
	}
	if result.ExitStatus == client.ExitDone {
		return err
	}
	return &cli.Exit{Code: result.ExitStatus, Err: err}
}

// cost returns what all tasks have cost, or nil if the cost of one is not known.
func (r *run) cost() *int64 {
	var sum int64
	for _, t := range r.Tasks {
		cost := t.Cost()
		if cost == nil {
			return nil
		}
		sum += *cost
	}
	return &sum
}

// overTotal returns the names of the jobs that did not run because of --total.
func (r *run) overTotal() (names []string) {
	for _, t := range r.Tasks {
		if t.OverTotal() {
			names = append(names, t.Name)
		}
	}
	return names
}

// verdict returns the worst conclusion of all jobs. problem is an error that occurred after the jobs had ended, or nil.
func (r *run) verdict(problem error) client.Conclusion {
	verdict := client.ConclusionVerified
	for _, t := range r.Tasks {
		switch {
		case problem != nil, t.ExitStatus == client.ExitFailed, t.ExitStatus == client.ExitUnexpected:
			return client.ConclusionFailed
		case t.Err != nil, t.Report.Conclusion != client.ConclusionVerified:
			verdict = client.ConclusionUnconfirmed
		}
	}
	return verdict
}

// unwritten returns the results that the run has not written into the project.
func (r *run) unwritten() (all []client.Unwritten) {
	for _, t := range r.Tasks {
		all = append(all, t.Unwritten...)
	}
	return all
}

func (r *run) showUnwritten() {
	for _, line := range placeoutputs.Lines(r.unwritten()) {
		r.term.Print("%s", line)
	}
}

// unwrittenRows returns how many rows showUnwritten takes.
func (r *run) unwrittenRows() (rows int) {
	for _, line := range placeoutputs.Lines(r.unwritten()) {
		rows += rowsOf(line)
	}
	return rows
}

func rowsOf(line string) int { return 1 + max(0, len(line)-1)/(columns-2) }

// showFailures prints why jobs failed, with an excerpt of each job's log. The excerpts are shortened so that the text
// takes about the given number of rows.
func (r *run) showFailures(rows int) {
	troubled := r.failedTasks()
	seen := map[string]bool{}
	for _, t := range troubled {
		if t.Report == nil && seen[failureReason(t)] {
			continue // all jobs of a project are often refused for one reason
		}
		seen[failureReason(t)] = true
		heads := []string{t.Name + ": " + failureReason(t)}
		var log []string
		if t.Report != nil {
			log = t.Report.LogEnd
			hint := fmt.Sprintf("`gavel logs %s%s` shows its whole log", client.ShortID(t.Report.Build), r.farm.Again())
			if x := t.Report.FailingRun; x != nil {
				hint = failingRunHint(x, client.ShortID(t.Report.Build)+r.farm.Again())
			}
			if t.Cached() {
				hint += "; --no-cache runs it again"
			}
			heads = append(heads, hint)
		}
		left := rows/len(troubled) - 1
		for _, line := range heads {
			left -= rowsOf(line)
		}
		from := len(log)
		for left = max(left, leastLogRows); from > 0 && (left >= rowsOf(log[from-1]) || from == len(log)); from-- {
			left -= rowsOf(log[from-1])
		}
		log = log[from:]
		if t.Report != nil && t.Report.LogError != nil {
			log = t.Report.LogError
			log = log[:min(len(log), max(leastErrorLines, rows/len(troubled)-1-len(heads)))]
		}
		r.term.Print("\n%s", heads[0])
		for _, line := range log {
			if cli.IsTerminal(r.term.Out) {
				line = ui.Plain(line)
			}
			r.term.Print("  %s", line)
		}
		for _, line := range heads[1:] {
			r.term.Print("%s", line)
		}
	}
}

// failingRunHint returns the line that says whose log is shown. args are the arguments for gavel logs.
func failingRunHint(x *client.FailingRun, args string) string {
	if x.LogMissing != "" {
		return fmt.Sprintf("`gavel logs %s` shows the builder's log, or that of %s once it has arrived", args, x.Name())
	}
	return fmt.Sprintf("`gavel logs %s` shows the whole log of %s", args, x.Name())
}

// total returns the one-line summary of the run, with the number of jobs that passed and the time taken.
func (r *run) total() string {
	count := map[string]int{}
	for _, t := range r.Tasks {
		count[t.State]++
		if t.Cached() {
			count["cached"]++
		}
	}
	took := r.lasted()
	var unwritten []string
	for _, u := range r.unwritten() {
		unwritten = append(unwritten, u.Paths...)
	}
	if count[jobrun.Passed] == len(r.Tasks) && len(unwritten) > 0 {
		return fmt.Sprintf("Failed to write %s. %s passed in %s", words.Paths(unwritten), words.Count(len(r.Tasks), "job"), took)
	}
	if count[jobrun.Passed] == len(r.Tasks) {
		return fmt.Sprintf("Passed%s: %s in %s, %d from the cache", r.warnedClause(), words.Count(len(r.Tasks), "job"), took, count["cached"])
	}
	var names []string
	for _, t := range r.failedTasks() {
		names = append(names, t.Name)
	}
	head := "Failed: " + words.Paths(names)
	switch {
	case r.Interrupted():
		head = "Interrupted"
	case len(names) == 0 && len(r.overTotal()) > 0:
		head = "Stopped by --total"
	}
	return fmt.Sprintf("%s. %d of %s passed, %d skipped, in %s", head, count[jobrun.Passed], words.Count(len(r.Tasks), "job"), count[jobrun.Skipped], took)
}
