package webui

import (
	"bytes"
	"cmp"
	"fmt"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/bazelruns"
	"gavel/internal/bazel/buildevents"
	"gavel/internal/display"
)

// actionRows is the number of actions, targets or tests on one page of a table. A row has up to 3 KB.
const actionRows = 25

// run is an invocation of Bazel, or a run of gavel run or gavel release.
type run struct{ *bazelruns.Run }

// Path returns the URL path of the invocation's page.
func (r run) Path() string { return "/bazel/" + url.PathEscape(r.ID) }

// Title returns the invocation's title. That is Bazel's command, if Bazel has sent its build events. The title of
// a run of jobs has its project, its command and the beginning of its id.
func (r run) Title() string {
	if r.Jobs() {
		title := fmt.Sprintf("%s #%.8s", r.JobsCommand(), strings.TrimPrefix(r.ID, buildevents.JobsPrefix))
		if r.Project != "" {
			title = clip(r.Project) + ": " + title
		}
		return visible(title)
	}
	if r.Command == "" {
		return "An invocation of " + r.Name
	}
	return "bazel " + visible(r.Command)
}

// tab returns the name of the tab under which the invocation's pages stand.
func (r run) tab() string {
	if r.Jobs() {
		return "Runs"
	}
	return "Bazel"
}

// Millis returns the invocation's duration as Bazel measured it, or else the time between the farm's first and last
// record of it. A run of jobs that still lasts counts until now.
func (r run) Millis() int64 {
	if r.Lasts() {
		return time.Since(r.First).Milliseconds()
	}
	return cmp.Or(r.TookMillis, r.Last.Sub(r.First).Milliseconds())
}

// mayChange reports whether more notes about the invocation may still arrive. Notes about verdicts arrive even after
// Bazel has ended.
func (r run) mayChange() bool { return time.Since(r.Last) < buildevents.Silence }

// Step returns the word for one step of the invocation: "action" or "job".
func (r run) Step() string {
	_, step := display.Nouns(r.ID)
	return step
}

// CachedPercent returns the percentage of the invocation's actions that were cache hits.
func (r run) CachedPercent() int { return 100 * r.Cached / max(1, r.Count()) }

// Rejections returns the trust badge for the invocation's rejected results: a forger was caught, or a worker was
// outvoted. It returns "" if no result was rejected.
func (r run) Rejections() (how display.Trust) {
	for _, n := range r.Rows(withoutTests(r.Catches, r.flakyTests())) {
		if how = n.How(); how == display.ForgerCaught {
			break
		}
	}
	return how
}

// Irreproducible returns the number of the invocation's actions whose results differ from run to run. It does not count
// flaky tests.
func (r run) Irreproducible() int { return r.Differing - len(r.Refutations) - r.DifferingTests }

// ListedFailures returns the number of failed actions that the page's problem cards cover, including repeated failures.
func (r run) ListedFailures() int { return len(r.Failures) + r.RepeatedFailures }

// Flaky returns the first few actions whose results differ from run to run. It omits refuted answers, and flaky tests,
// which have their own cards.
func (r run) Flaky() []*gavelv1.InvocationNote {
	return slices.DeleteFunc(withoutTests(r.Differences, r.flakyTests()), func(n *gavelv1.InvocationNote) bool { return slices.Contains(r.Refutations, n) })
}

// runNote is the farm's note about one action, target or test of a Bazel invocation, together with that invocation.
type runNote struct {
	*gavelv1.InvocationNote
	Run run
}

// Rows returns the first notes of a list as rows for a table, at most actionRows.
func (r run) Rows(notes []*gavelv1.InvocationNote) (rows []runNote) {
	for _, n := range notes[:min(len(notes), actionRows)] {
		rows = append(rows, runNote{InvocationNote: n, Run: r})
	}
	return rows
}

// Title returns the name of the note's action, target or test.
func (n runNote) Title() string {
	return visible(cmp.Or(display.Name(n.Target, "", n.Output), n.Mnemonic, "An action"))
}

// Tag returns the mnemonic that stands beside an action's name. A job has none.
func (n runNote) Tag() string {
	if n.Run.Jobs() {
		return ""
	}
	return n.Mnemonic
}

// Outcome returns whether the note's action, target or test passed or failed. A refuted result counts as failed. For
// a job without a result it returns the job's stage.
func (n runNote) Outcome() display.Outcome {
	if n.Kind == gavelv1.InvocationNote_KIND_UNSPECIFIED {
		return display.Outcome(n.Run.Stage(n.InvocationNote))
	}
	refuted := func(r *gavelv1.InvocationNote) bool {
		return r.Target == n.Target && (r.Output == n.Output || n.Kind == gavelv1.InvocationNote_KIND_TARGET)
	}
	if bazelruns.Bad(n.InvocationNote) || slices.ContainsFunc(n.Run.Refutations, refuted) {
		return display.Failed
	}
	return display.Passed
}

// FirstOutput returns the name of the action's first output. It returns "" for a test whose first output is only
// Bazel's marker file.
func (n runNote) FirstOutput() string {
	if path.Base(n.Output) == "test.exited_prematurely" {
		return ""
	}
	return display.Name("", "", n.Output)
}

// OfFailedTest reports whether the action passed although the test to which it belongs failed. The action that writes a
// failed test's report is an example.
func (n runNote) OfFailedTest() bool {
	failed := func(test *gavelv1.InvocationNote) bool { return test.Target == n.Target && bazelruns.Bad(test) }
	return n.Mnemonic == testMnemonic && n.Outcome() == display.Passed && (slices.ContainsFunc(n.Run.Tests, failed) || slices.ContainsFunc(n.Run.Failures, failed))
}

// How returns whether a forger was caught or a worker was only outvoted. It parses the detail of a KIND_CAUGHT note,
// such as "forger caught: worker-1".
func (n runNote) How() display.Trust {
	if strings.HasPrefix(n.Detail, string(display.ForgerCaught)) {
		return display.ForgerCaught
	}
	return display.WorkerOutvoted
}

// Workers returns the names of the workers whose result was rejected.
func (n runNote) Workers() string { return strings.TrimPrefix(n.Detail, string(n.How())+": ") }

// Path returns the address of an action's page.
func (n runNote) Path() string { return bazelruns.ActionPage(n.Run.ID, n.InvocationNote) }

// invocations returns the invocations with the given id that any account of the user's login may see, newest first. An
// empty id selects all.
func (w *Window) invocations(v *visit, id string) (all []*bazelruns.Run, _ error) {
	for _, each := range w.visits(v) {
		runs, err := w.Farm.TeamInvocations(each.Context(), id)
		if err != nil {
			return nil, err
		}
		all = append(all, runs...)
	}
	slices.SortFunc(all, bazelruns.NewestFirst)
	return slices.CompactFunc(all, func(a, b *bazelruns.Run) bool { return bazelruns.NewestFirst(a, b) == 0 }), nil
}

// bazelList shows the invocations of the reader's team.
func (w *Window) bazelList(v *visit) (*view, error) {
	all, err := w.invocations(v, "")
	var list []run
	for _, r := range all {
		if r := (run{r}); !r.Jobs() {
			list = append(list, r)
		}
	}
	listed := partOf(v, list, listRows)
	if err == nil {
		err = w.loadNotesOfTroubled(v, listed.Rows)
	}
	data := map[string]any{"Listed": listed, "Reader": v.Reader.Name, "Pages": w.Farm.Pages()}
	return &view{Template: "bazel", Title: "Bazel", Tab: "Bazel", Live: true, Data: data}, err
}

// loadNotesOfTroubled loads the full notes of those invocations in rows that may have had a problem. The notes show whether a
// worker was convicted, an answer was refuted, or a test is flaky.
func (w *Window) loadNotesOfTroubled(v *visit, rows []run) (err error) {
	for i, r := range rows {
		if err == nil && (r.Caught > 0 || r.Differing > 0 || r.Failed > 0 && r.State == buildevents.Succeeded) {
			rows[i].Run = new(*r.Run)
			err = w.Farm.Bazel.Load(v.Context(), rows[i].Run)
		}
	}
	return err
}

// findRun returns the user's own invocation with the given id. If there is none, it returns the oldest such invocation
// of the user's team, or nil.
func (w *Window) findRun(v *visit, id string) (*run, error) {
	if id == "" {
		return nil, nil
	}
	all, err := w.invocations(v, id)
	if err != nil || len(all) == 0 {
		return nil, err
	}
	r := all[len(all)-1]
	if i := slices.IndexFunc(all, func(r *bazelruns.Run) bool { return r.Account == v.Reader.Account }); i >= 0 {
		r = all[i]
	}
	if err := w.Farm.Bazel.Load(v.Context(), r); err != nil {
		return nil, err
	}
	return &run{r}, nil
}

// runOf returns the invocation that the request's path names. Users of other teams get the same error as for an
// invocation that does not exist.
func (w *Window) runOf(v *visit) (*run, error) {
	if v.Reader.Name == "" {
		return nil, status.Error(codes.Unauthenticated, "only the account that started a run or an invocation of Bazel, and its team, can see it.")
	}
	r, err := w.findRun(v, v.PathValue("invocation"))
	if r == nil && err == nil {
		noun, _ := display.Nouns(v.PathValue("invocation"))
		err = status.Errorf(codes.NotFound, "account %s has no such %s here, and neither does its team. Old %[2]ss are deleted to make room. "+
			"If another account started it, %s", v.Reader.Name, noun, w.howToLogIn())
	}
	return r, err
}

// howToLogIn returns the end of a sentence that tells a user with the wrong account how to log in with the right one.
func (w *Window) howToLogIn() string {
	text := "log in with that account's key: gavel login --web --key KEY."
	if w.isPrivate() {
		text += " For Bazel without gavel proxy, run this on the farm's machine: gavel login --web --farm DIRECTORY"
	}
	return text
}

// invocationPage is the data of the page for one run of Bazel. The page shows the failures first.
type invocationPage struct {
	Run            *run
	Problems       []problem
	Catch          *rejectedResults // nil if no result was rejected
	Waterfall      *waterfall       // nil if the farm ran nothing
	Checks         checks
	Why            *rerunReasons // nil if no action ran
	End            [][]span      // of the console
	NoConsole      string        // why it is not shown
	Hint           string        // why the problems come without what was printed
	Query, Sort    string        // they arrange the tests, the targets and the actions
	Tests, Targets []*gavelv1.InvocationNote
	Listed         listPart[*gavelv1.InvocationNote]
	Unfinished     []*gavelv1.InvocationNote // the jobs without a result
}

func (w *Window) bazelPage(v *visit) (*view, error) {
	r, err := w.runOf(v)
	if err != nil {
		return nil, err
	}
	timing := r.Timing()
	p := &invocationPage{Run: r, Query: v.FormValue("q"), Sort: v.FormValue("sort"), Hint: w.whyUnread(v, r)}
	p.Catch, p.Waterfall, p.Checks = w.rejectedResultsOf(v, r), newWaterfall(r, timing), checksOf(r, timing)
	p.Listed = partOf(v, filterAndSort(r.Actions, p.Query, p.Sort), actionRows)
	p.Unfinished = r.unfinishedJobs(p.Query)
	p.Tests, p.Targets = filterAndSort(r.Tests, p.Query, p.Sort), filterAndSort(r.otherTargets(), p.Query, p.Sort)
	console, why := w.console(v, r)
	p.End, p.NoConsole = lastLines(console), why
	p.Problems = problemsOf(r, console, func(n *gavelv1.InvocationNote) actionOutput { return w.outputOfAction(v, n) })
	p.Why = w.whyRun(v, r)
	return &view{Template: "invocation", Title: r.Title(), Tab: r.tab(), Live: r.mayChange(), Data: p}, nil
}

// otherTargets returns the targets that did not run as tests, so that a failed test is not also shown as built. It
// omits targets that Ctrl-C interrupted, because Bazel reports those as failed.
func (r run) otherTargets() []*gavelv1.InvocationNote {
	tests := map[string]bool{}
	for _, n := range r.Tests {
		tests[n.Target] = true
	}
	return slices.DeleteFunc(slices.Clone(r.Targets), func(n *gavelv1.InvocationNote) bool {
		return tests[n.Target] || r.State == buildevents.Cancelled && bazelruns.Bad(n) && !slices.ContainsFunc(r.Failures, of(n.Target))
	})
}

// checks counts an invocation's built actions by how well other machines checked them.
type checks struct {
	Built, Reproduced, Pending int
	By                         int // the fewest confirmations of a reproduced one
}

func checksOf(r *run, t bazelruns.Timing) (c checks) {
	for _, s := range t.Steps {
		c.Built++
		switch {
		case s.Confirmations > 0:
			c.Reproduced, c.By = c.Reproduced+1, min(cmp.Or(c.By, s.Confirmations), s.Confirmations)
		case s.Pending && r.mayChange():
			c.Pending++
		}
	}
	return c
}

// Badge returns the text of the trust badge for the whole invocation, or "" if its actions have different trust levels.
func (p *invocationPage) Badge() string {
	switch c := p.Checks; {
	case p.Run.Irreproducible() > 0:
		return string(display.NotReproducible)
	case len(p.Run.flakyTests()) > 0:
		return "flaky test"
	case p.Catch != nil, c.Built == 0:
	case c.Pending > 0:
		return string(display.NotCheckedYet)
	case c.Reproduced == p.Run.Count():
		return (&display.Overview{Trust: display.Reproduced, ReproducedBy: c.By}).Badge()
	case c.Reproduced == 0 && p.Run.Cached == 0:
		return string(display.NotChecked)
	}
	return ""
}

// heading is the heading of a table column, with a link that sorts the tables by that column.
type heading struct {
	Name, Link string
	Current    bool
}

// Heading returns the heading of a column whose link sorts the tables by `order` (see filterAndSort). The link jumps
// back to the given section of the page.
func (p *invocationPage) Heading(name, order, section string) heading {
	return heading{name, "?" + url.Values{"q": {p.Query}, "sort": {order}}.Encode() + "#" + section, order == p.Sort}
}

// filterAndSort returns the notes whose names contain text. `order` is "time" or "name"; any other value sorts failed notes
// first.
func filterAndSort(all []*gavelv1.InvocationNote, text, order string) []*gavelv1.InvocationNote {
	text = strings.ToLower(text)
	notes := slices.DeleteFunc(slices.Clone(all), func(n *gavelv1.InvocationNote) bool {
		return text != "" && !strings.Contains(strings.ToLower(n.Target+" "+n.Mnemonic+" "+n.Output), text)
	})
	slices.SortStableFunc(notes, func(a, b *gavelv1.InvocationNote) int {
		switch order {
		case "time":
			return cmp.Or(cmp.Compare(b.AnswerMillis, a.AnswerMillis), cmp.Compare(b.RunMillis, a.RunMillis))
		case "name":
			return cmp.Or(cmp.Compare(a.Target, b.Target), cmp.Compare(a.Output, b.Output))
		}
		return bazelruns.BadFirst(a, b)
	})
	return notes
}

// lastLines returns the last lines of a console's text, with their colours. The beginning is less useful, because every
// invocation prints the same there.
func lastLines(text []byte) (lines [][]span) {
	for text = bytes.TrimRight(text, "\r\n"); len(text) > 0 && len(lines) < consoleLines; {
		from := bytes.LastIndexByte(text, '\n')
		line := text[from+1:]
		lines, text = append(lines, new(pen).paint(string(line[:min(len(line), maxSnippetLineBytes)]))), text[:max(0, from)]
	}
	slices.Reverse(lines)
	return lines
}

func (w *Window) consolePage(v *visit) (*view, error) {
	r, err := w.runOf(v)
	if err != nil {
		return nil, err
	}
	text, why := w.console(v, r)
	lines := &excerpt{Query: v.FormValue("q"), from: v.position("from")}
	_, err = lines.Write(text)
	data := map[string]any{"Run": r, "Lines": lines, "NoConsole": why}
	return &view{Template: "console", Title: "Console of " + r.Title(), Tab: r.tab(), Live: r.Outcome() == display.Running, Data: data}, err
}

// unbuiltAction shows the page of an action that has no build: a refused action, an uploaded result, or a direct
// answer.
func (w *Window) unbuiltAction(v *visit) (*view, error) {
	r, err := w.runOf(v)
	if err != nil {
		return nil, err
	}
	for _, n := range slices.Backward(r.Actions) {
		if n.Build == nil && bazelruns.ActionKey(n) == v.PathValue("key") {
			a := runNote{InvocationNote: n, Run: *r}
			return &view{Template: "action", Title: a.Title(), Tab: r.tab(), Data: unbuiltPage{a, w.whyAction(v, r, n)}}, nil
		}
	}
	return nil, status.Error(codes.NotFound, "this invocation has no such action")
}
