package window

import (
	"bytes"
	"cmp"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/secure"
	"gavel/coordinator/internal/invocation"
	"gavel/internal/protocol/overview"
	"gavel/internal/reapi/buildevents"
)

// actionRows is the length of one page of actions, targets or tests. A row has up to 3 KB.
const actionRows = 25

// run is an invocation of Bazel.
type run struct{ *invocation.Run }

// Path returns the address of its page.
func (r run) Path() string { return "/bazel/" + url.PathEscape(r.ID) }

// Title returns its command, if Bazel sent its events.
func (r run) Title() string {
	if r.Jobs() {
		return "gavel run"
	}
	if r.Command == "" {
		return "An invocation of " + r.Name
	}
	return "bazel " + visible(r.Command)
}

// Millis returns how long it took by Bazel's clock, or else for how long the farm heard of it.
func (r run) Millis() int64 { return cmp.Or(r.TookMillis, r.Last.Sub(r.First).Milliseconds()) }

// changes reports whether more notes may come. Those about verdicts come after Bazel has ended.
func (r run) changes() bool { return time.Since(r.Last) < buildevents.Silence }

// Count returns the number of its actions.
func (r run) Count() int { return r.Cached + r.Built + r.Failed }

// CachedPercent returns the share of its actions that the cache answered.
func (r run) CachedPercent() int { return 100 * r.Cached / max(1, r.Count()) }

// Rejections returns the trust that follows from the results that were rejected, or "".
func (r run) Rejections() (how overview.Trust) {
	for _, n := range r.Rows(without(r.Catches, r.flakyTests())) {
		if how = n.How(); how == overview.ForgerCaught {
			break
		}
	}
	return how
}

// Irreproducible returns how many of its actions have results that differ from run to run. Flaky tests are
// not among them.
func (r run) Irreproducible() int { return r.Differing - len(r.Refutations) - r.DifferingTests }

// ListedFailures returns how many failed actions the cards stand for.
func (r run) ListedFailures() int { return len(r.Failures) + r.RepeatedFailures }

// Flaky returns the first of these actions. A refuted answer is none of them, and a flaky test has its own card.
func (r run) Flaky() []*gavelv1.InvocationNote {
	return slices.DeleteFunc(without(r.Differences, r.flakyTests()), func(n *gavelv1.InvocationNote) bool { return slices.Contains(r.Refutations, n) })
}

// noted is an action, a target or a test of a run.
type noted struct {
	*gavelv1.InvocationNote
	Run run
}

// Rows returns the first notes of a list for a table.
func (r run) Rows(notes []*gavelv1.InvocationNote) (rows []noted) {
	for _, n := range notes[:min(len(notes), actionRows)] {
		rows = append(rows, noted{InvocationNote: n, Run: r})
	}
	return rows
}

// Title names it.
func (n noted) Title() string {
	return visible(cmp.Or(overview.Name(n.Target, "", n.Output), n.Mnemonic, "An action"))
}

// Outcome says whether it worked.
func (n noted) Outcome() overview.Outcome {
	refuted := func(r *gavelv1.InvocationNote) bool {
		return r.Target == n.Target && (r.Output == n.Output || n.Kind == gavelv1.InvocationNote_KIND_TARGET)
	}
	if invocation.Bad(n.InvocationNote) || slices.ContainsFunc(n.Run.Refutations, refuted) {
		return overview.Failed
	}
	return overview.Passed
}

// FirstOutput names its first output. It is empty for a test whose first one is only a marker of Bazel.
func (n noted) FirstOutput() string {
	if path.Base(n.Output) == "test.exited_prematurely" {
		return ""
	}
	return overview.Name("", "", n.Output)
}

// OfFailedTest reports whether an action has passed for a test that failed, as the one that writes its report does.
func (n noted) OfFailedTest() bool {
	failed := func(test *gavelv1.InvocationNote) bool { return test.Target == n.Target && invocation.Bad(test) }
	return n.Mnemonic == testMnemonic && n.Outcome() == overview.Passed && (slices.ContainsFunc(n.Run.Tests, failed) || slices.ContainsFunc(n.Run.Failures, failed))
}

// How reads the detail of a note of KIND_CAUGHT, such as "forger caught: worker-1".
func (n noted) How() overview.Trust {
	if strings.HasPrefix(n.Detail, string(overview.ForgerCaught)) {
		return overview.ForgerCaught
	}
	return overview.WorkerOutvoted
}

// Workers names those whose result was rejected.
func (n noted) Workers() string { return strings.TrimPrefix(n.Detail, string(n.How())+": ") }

// Path returns the address of an action's page.
func (n noted) Path() string { return invocation.ActionPage(n.Run.ID, n.InvocationNote) }

// invocations returns the runs with an id, or all if id is empty, that an account of the login may see. The newest
// comes first.
func (w *Window) invocations(v *visit, id string) (all []*invocation.Run, _ error) {
	for _, each := range w.visits(v) {
		runs, err := w.Farm.TeamInvocations(each.Context(), id)
		if err != nil {
			return nil, err
		}
		all = append(all, runs...)
	}
	slices.SortFunc(all, invocation.NewestFirst)
	return slices.CompactFunc(all, func(a, b *invocation.Run) bool { return invocation.NewestFirst(a, b) == 0 }), nil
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
		err = w.loadTroubled(v, listed.Rows)
	}
	data := map[string]any{"Listed": listed, "Reader": v.Reader.Name, "Pages": secure.Pages(w.Farm.LogURL)}
	return &view{Template: "bazel", Title: "Bazel", Tab: "Bazel", Live: true, Data: data}, err
}

// loadTroubled loads the runs of a list whose notes say whether a worker was convicted, an answer was refuted, or a test
// is flaky.
func (w *Window) loadTroubled(v *visit, rows []run) (err error) {
	for i, r := range rows {
		if err == nil && (r.Caught > 0 || r.Differing > 0 || r.Failed > 0 && r.State == buildevents.Succeeded) {
			rows[i].Run = new(*r.Run)
			err = w.Farm.Bazel.Load(v.Context(), rows[i].Run)
		}
	}
	return err
}

// findRun returns the reader's invocation with an id, else the first that its team has told, else nil.
func (w *Window) findRun(v *visit, id string) (*run, error) {
	if id == "" {
		return nil, nil
	}
	all, err := w.invocations(v, id)
	if err != nil || len(all) == 0 {
		return nil, err
	}
	r := all[len(all)-1]
	if i := slices.IndexFunc(all, func(r *invocation.Run) bool { return r.Account == v.Reader.Account }); i >= 0 {
		r = all[i]
	}
	if err := w.Farm.Bazel.Load(v.Context(), r); err != nil {
		return nil, err
	}
	return &run{r}, nil
}

// runOf returns the invocation of a path. To other teams it looks like one that does not exist.
func (w *Window) runOf(v *visit) (*run, error) {
	if v.Reader.Name == "" {
		return nil, status.Error(codes.Unauthenticated, "only the account that ran Bazel and its team can see an invocation.")
	}
	r, err := w.findRun(v, v.PathValue("invocation"))
	if r == nil && err == nil {
		err = status.Errorf(codes.NotFound, "account %s has no such invocation here, and neither does its team. Old invocations are deleted to make room. "+
			"If another account ran Bazel, %s", v.Reader.Name, w.howToLogIn())
	}
	return r, err
}

// howToLogIn ends a sentence for a reader who has logged in as the wrong account.
func (w *Window) howToLogIn() string {
	text := "log in with that account's key: gavel login --web --key KEY."
	if w.private() {
		text += " For Bazel without gavel proxy, run this on the farm's machine: gavel login --web --farm DIRECTORY"
	}
	return text
}

// invocationPage is one run of Bazel, with its failures first.
type invocationPage struct {
	Run            *run
	Problems       []problem
	Catch          *catch     // nil if no result was rejected
	Waterfall      *waterfall // nil if the farm ran nothing
	Checks         checks
	Why            *why     // nil if no action ran
	End            [][]span // of the console
	NoConsole      string   // why it is not shown
	Hint           string   // why the problems come without what was printed
	Query, Sort    string   // they arrange the tests, the targets and the actions
	Tests, Targets []*gavelv1.InvocationNote
	Listed         listPart[*gavelv1.InvocationNote]
}

func (w *Window) bazelPage(v *visit) (*view, error) {
	r, err := w.runOf(v)
	if err != nil {
		return nil, err
	}
	timing := r.Timing()
	p := &invocationPage{Run: r, Query: v.FormValue("q"), Sort: v.FormValue("sort"), Hint: w.whyUnread(v, r)}
	p.Catch, p.Waterfall, p.Checks = w.catchOf(v, r), newWaterfall(r, timing), checksOf(r, timing)
	p.Listed = partOf(v, arrange(r.Actions, p.Query, p.Sort), actionRows)
	p.Tests, p.Targets = arrange(r.Tests, p.Query, p.Sort), arrange(r.otherTargets(), p.Query, p.Sort)
	console, why := w.console(v, r)
	p.End, p.NoConsole = lastLines(console), why
	p.Problems = problemsOf(r, console, func(n *gavelv1.InvocationNote) remains { return w.remainsOf(v, n) })
	p.Why = w.whyRun(v, r)
	return &view{Template: "invocation", Title: r.Title(), Tab: "Bazel", Live: r.changes(), Data: p}, nil
}

// otherTargets returns the targets that did not run as tests. A test that has failed is not also shown as built.
// Bazel says "failed" of a target that Ctrl-C has interrupted, so that is left out.
func (r run) otherTargets() []*gavelv1.InvocationNote {
	tests := map[string]bool{}
	for _, n := range r.Tests {
		tests[n.Target] = true
	}
	return slices.DeleteFunc(slices.Clone(r.Targets), func(n *gavelv1.InvocationNote) bool {
		return tests[n.Target] || r.State == buildevents.Cancelled && invocation.Bad(n) && !slices.ContainsFunc(r.Failures, of(n.Target))
	})
}

// checks counts how well the actions that a run has built were checked.
type checks struct {
	Built, Reproduced, Pending int
	By                         int // the fewest confirmations of a reproduced one
}

func checksOf(r *run, t invocation.Timing) (c checks) {
	for _, s := range t.Steps {
		c.Built++
		switch {
		case s.Confirmations > 0:
			c.Reproduced, c.By = c.Reproduced+1, min(cmp.Or(c.By, s.Confirmations), s.Confirmations)
		case s.Pending && r.changes():
			c.Pending++
		}
	}
	return c
}

// Badge returns the trust of the whole run, or "" if its actions have no common one.
func (p *invocationPage) Badge() string {
	switch c := p.Checks; {
	case p.Run.Irreproducible() > 0:
		return string(overview.NotReproducible)
	case len(p.Run.flakyTests()) > 0:
		return "flaky test"
	case p.Catch != nil, c.Built == 0:
	case c.Pending > 0:
		return string(overview.NotCheckedYet)
	case c.Reproduced == p.Run.Count():
		return (&overview.Overview{Trust: overview.Reproduced, ReproducedBy: c.By}).Badge()
	case c.Reproduced == 0 && p.Run.Cached == 0:
		return string(overview.NotChecked)
	}
	return ""
}

// heading is a column's name, which sorts the tables.
type heading struct {
	Name, Link string
	Current    bool
}

// Heading returns the heading of a column that has an order of arrange. Its link leads back to a section.
func (p *invocationPage) Heading(name, order, section string) heading {
	return heading{name, "?" + url.Values{"q": {p.Query}, "sort": {order}}.Encode() + "#" + section, order == p.Sort}
}

// arrange returns the notes that have a text in their names, in an order: by "time", by "name", or the failed first.
func arrange(all []*gavelv1.InvocationNote, text, order string) []*gavelv1.InvocationNote {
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
		return invocation.BadFirst(a, b)
	})
	return notes
}

// lastLines returns the end of a text. A console begins with what every invocation prints.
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
	return &view{Template: "console", Title: "Console of " + r.Title(), Tab: "Bazel", Live: r.Outcome() == overview.Running, Data: data}, err
}

// unbuiltAction shows an action that has no build: a refused one, an uploaded result, or a direct answer.
func (w *Window) unbuiltAction(v *visit) (*view, error) {
	r, err := w.runOf(v)
	if err != nil {
		return nil, err
	}
	for _, n := range slices.Backward(r.Actions) {
		if n.Build == nil && invocation.ActionKey(n) == v.PathValue("key") {
			a := noted{InvocationNote: n, Run: *r}
			return &view{Template: "action", Title: a.Title(), Tab: "Bazel", Data: unbuiltPage{a, w.whyAction(v, r, n)}}, nil
		}
	}
	return nil, status.Error(codes.NotFound, "this invocation has no such action")
}
