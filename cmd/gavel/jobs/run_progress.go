package jobs

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/ui"
	"gavel/internal/display"
	"gavel/internal/display/words"
	"gavel/internal/project/jobfile"
	"gavel/internal/project/jobrun"
)

// failureRows is the number of terminal rows that are available for failures above the closing summary.
const failureRows = rows - 7

// stream returns the destination for a task's output, or nil if the output is not shown.
func (r *run) stream(t *jobrun.Task) *ui.Stream {
	if r.voice.Logged(r.term) {
		return &ui.Stream{Term: r.term, Prefix: t.Name + ": ", Title: "output of job " + t.Name, OnlyNew: true}
	}
	if !r.brief {
		return nil
	}
	s := &ui.Stream{Term: r.term, OnlyNew: true}
	if len(r.Tasks) > 1 {
		s.Prefix = fmt.Sprint(r.term.Paint(cli.Dim, fmt.Sprintf("%-*s |", nameWidth(r.Tasks), t.Name)), " ")
	}
	return s
}

// page returns the path of the farm's web page that is most useful for this run: the page of the only build or the only
// failed build, or else the run's page or the list of builds.
func (r *run) page() string {
	telling := r.failedTasks()
	if len(r.Tasks) == 1 {
		telling = r.Tasks
	}
	switch {
	case len(telling) == 1 && telling[0].Report != nil:
		return ui.BuildPage(telling[0].Report.Build)
	case r.noted:
		return "/bazel/" + r.ID
	}
	return "/builds"
}

// end prints the failures and the closing summary of a run on a terminal. problem is an error that occurred after the
// jobs had ended, or nil.
func (r *run) end(ctx context.Context, problem error) {
	e := r.ending(problem)
	if ctx.Err() == nil && slices.ContainsFunc(r.Tasks, func(t *jobrun.Task) bool { return t.Report != nil }) {
		e.Link, _ = ui.Link(ctx, r.farm, r.page()) // the result stands without a link
	}
	// The output of a single job that has just run stands right above.
	if len(r.Tasks) > 1 || r.Tasks[0].Cached() {
		r.showFailures(failureRows - r.unwrittenRows())
		if len(r.failedTasks()) > 0 && problem == nil {
			e.Error = e.Gist // the whole reason stands above
		}
	}
	r.showWarnings()
	r.showUnwritten()
	e.Print(r.term)
}

// ending returns the run's closing summary, without the link to its page.
func (r *run) ending(problem error) ui.Ending {
	var reports []*client.Report
	var outputs []string
	count := map[string]int{}
	for _, t := range r.Tasks {
		count[t.State]++
		if t.Report != nil {
			reports = append(reports, t.Report)
		}
		if t.Cached() {
			count["cached"]++
		}
		for _, p := range t.Outputs() {
			if t.State == jobrun.Passed && problem == nil && r.release == nil { // a release names its folder
				outputs = append(outputs, path.Join(t.Dir, p))
			}
		}
	}
	e := ui.Ending{Outcome: display.Passed, What: words.Count(len(r.Tasks), "job"), Trust: ui.Trust(reports...)}
	e.Time = r.lasted()
	if count["cached"] > 0 {
		e.Time += ", " + words.Count(count["cached"], "job") + " from the cache"
	}
	e.Time += ui.Cost(reports...)
	if len(outputs) > 0 {
		e.Outputs = words.Paths(outputs)
	}
	if warned := r.warnedTasks(); len(warned) > 0 {
		fact, _, _ := strings.Cut(warned[0].Warning(), ". ")
		e.Warning = warned[0].Name + ": " + fact
	}
	if over := r.overTotal(); len(over) > 0 {
		e.Outcome = display.Failed
		e.Gist = "--total does not cover " + words.Paths(over)
		e.Error = e.Gist
	}
	if troubled := r.failedTasks(); len(troubled) > 0 {
		var names []string
		for _, t := range troubled {
			names = append(names, t.Name)
		}
		e.Outcome, e.What = display.Failed, fmt.Sprintf("%d of %s: %s", len(names), e.What, words.Paths(names))
		e.Error, e.Gist = taskFailure(troubled[0])
	}
	if count[jobrun.Skipped] > 0 {
		e.What += fmt.Sprintf("; %d skipped", count[jobrun.Skipped])
	}
	if r.Interrupted() {
		e.Outcome, e.What = display.Ended, fmt.Sprintf("interrupted; %d of %s passed", count[jobrun.Passed], words.Count(len(r.Tasks), "job"))
		e.Gist = "interrupted. Its builds go on for the next run, or until gavel cancel --stopped"
		e.Error = cmp.Or(e.Error, e.Gist)
	}
	if problem != nil {
		e.Outcome, e.Error, e.Gist = display.Failed, strings.TrimSpace(e.Error+"\n"+problem.Error()), problem.Error()
	}
	return e
}

// taskFailure says why a task did not succeed: in full, and in one sentence.
func taskFailure(t *jobrun.Task) (whole, gist string) {
	if t.Err == nil {
		whole, gist = ui.Failure(t.Report)
	} else {
		whole = t.Err.Error()
		gist, _, _ = strings.Cut(whole, ". ")
	}
	return t.Name + ": " + jobfile.SpellFields(whole), t.Name + ": " + jobfile.SpellFields(gist)
}

func (r *run) lasted() string {
	return words.Lasting(max(time.Second, time.Since(r.Began).Round(time.Second)))
}
