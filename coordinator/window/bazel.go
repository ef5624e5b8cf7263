package window

import (
	"bytes"
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/secure"
	"gavel/internal/invocation"
	"gavel/internal/overview"
	"gavel/internal/reapi/buildevents"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// actionRows is the length of one page of actions, targets or tests. A row has up to 3 KB.
const actionRows = 25

// run is an invocation of Bazel.
type run struct{ *invocation.Run }

// Path returns the address of its page.
func (r run) Path() string { return "/bazel/" + url.PathEscape(r.ID) }

// Title returns its command, if Bazel sent its events.
func (r run) Title() string {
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
	for _, n := range r.Rows(r.Catches) {
		if how = n.How(); how == overview.ForgerCaught {
			break
		}
	}
	return how
}

// noted is an action, a target or a test of a run.
type noted struct {
	*gavelv1.InvocationNote
	Run     run
	Snippet [][]span
}

// Rows returns the first notes of a list for a table.
func (r run) Rows(notes []*gavelv1.InvocationNote) (rows []noted) {
	for _, n := range notes[:min(len(notes), actionRows)] {
		rows = append(rows, noted{InvocationNote: n, Run: r})
	}
	return rows
}

// Title names it.
func (n noted) Title() string { return visible(cmp.Or(n.Target, n.Output, n.Mnemonic, "An action")) }

// Outcome says whether it worked.
func (n noted) Outcome() overview.Outcome {
	if invocation.Bad(n.InvocationNote) {
		return overview.Failed
	}
	return overview.Passed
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
func (n noted) Path() string {
	switch of := url.QueryEscape(n.Run.ID); {
	case n.Build == nil:
		return n.Run.Path() + "/action/" + actionKey(n.InvocationNote)
	case n.Row != nil:
		return fmt.Sprintf("/build/%x/action/%d?of=%s", n.Build, *n.Row, of)
	default:
		return fmt.Sprintf("/build/%x?of=%s", n.Build, of)
	}
}

// actionKey names an action that has no build.
func actionKey(n *gavelv1.InvocationNote) string {
	return fmt.Sprintf("%.16x", wire.NewHasher("noted-action").Text(n.Target).Text(n.Mnemonic).Text(n.Output).Sum())
}

// bazelList shows the invocations of the reader's team.
func (w *Window) bazelList(v *visit) (*view, error) {
	all, err := w.Farm.TeamInvocations(v.Context(), "")
	var list []run
	for _, r := range all {
		list = append(list, run{r})
	}
	data := map[string]any{"Listed": partOf(v, list, listRows), "Reader": v.Reader.Name, "Pages": secure.Pages(w.Farm.LogURL)}
	return &view{Template: "bazel", Title: "Bazel", Tab: "Bazel", Live: true, Data: data}, err
}

// findRun returns the reader's invocation with an id, else the first that its team has told, else nil.
func (w *Window) findRun(v *visit, id string) (*run, error) {
	if id == "" {
		return nil, nil
	}
	all, err := w.Farm.TeamInvocations(v.Context(), id)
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
		return nil, status.Error(codes.Unauthenticated, "only the account that ran Bazel and its team see an invocation.")
	}
	r, err := w.findRun(v, v.PathValue("invocation"))
	if r == nil && err == nil {
		err = status.Errorf(codes.NotFound, "account %s has no such invocation here, and its team has none. Old ones make room for new ones. "+
			"If Bazel ran without gavel proxy, log in with: gavel login --web --farm FARM --key FARM/keys/local", v.Reader.Name)
	}
	return r, err
}

// invocationPage is one run of Bazel, with its failures first.
type invocationPage struct {
	Run                *run
	Failures, BadTests []noted
	Errors, End        [][]span // of the console
	NoConsole          string   // why it is not shown
	Hint               string   // why the failures come without what they printed
	Query, Sort        string   // they arrange the tests, the targets and the actions
	Tests, Targets     []*gavelv1.InvocationNote
	Listed             listPart[*gavelv1.InvocationNote]
}

func (w *Window) bazelPage(v *visit) (*view, error) {
	r, err := w.runOf(v)
	if err != nil {
		return nil, err
	}
	p := &invocationPage{Run: r, Failures: r.Rows(r.Failures), Query: v.FormValue("q"), Sort: v.FormValue("sort")}
	p.BadTests = slices.DeleteFunc(r.Rows(r.Tests), func(n noted) bool { return !invocation.Bad(n.InvocationNote) })
	p.Listed = partOf(v, arrange(r.Actions, p.Query, p.Sort), actionRows)
	p.Tests, p.Targets = arrange(r.Tests, p.Query, p.Sort), arrange(r.Targets, p.Query, p.Sort)
	p.Hint = w.whyUnread(v, r)
	explained := false
	for i := range p.Failures[:min(len(p.Failures), maxSnippets)] {
		p.Failures[i].Snippet = w.snippetOf(v, p.Failures[i].InvocationNote)
		explained = explained || p.Failures[i].Snippet != nil
	}
	console, why := r.console(v)
	p.End, p.NoConsole = snippet(lastLines(console, 2*snippetLines)), why
	if at := bytes.Index(console, []byte("ERROR: ")); at >= 0 && !explained && r.Outcome() == overview.Failed {
		p.Errors = snippet(console[at:])
	}
	return &view{Template: "invocation", Title: r.Title(), Tab: "Bazel", Live: r.changes(), Data: p}, nil
}

// whyUnread says why the reader does not see what a run's actions printed, or returns "".
func (w *Window) whyUnread(v *visit, r *run) string {
	switch {
	case r.Account != v.Reader.Account && r.Name == "local" && w.private():
		return "Only local sees what the actions printed. On the farm's machine, log in with: gavel login --web --farm FARM --key FARM/keys/local"
	case r.Account != v.Reader.Account:
		return "Only " + r.Name + " sees what the actions printed."
	case v.Reader.logKey == nil:
		return "What the actions printed is encrypted, and this login has withheld its key (--no-logs)."
	}
	return ""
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

// snippetOf returns some of what an action printed, or nil. The action's own page says why there is nothing.
func (w *Window) snippetOf(v *visit, n *gavelv1.InvocationNote) [][]span {
	if n.Build == nil {
		return nil
	}
	found, _ := w.Farm.FindHere(v.Context(), build.ID(n.Build))
	if found == nil || found.Requester != v.Reader.Account {
		return nil
	}
	text, _ := w.printed(v, w.Farm.ViewFor(v.Reader.Account, found), rowOf(n))
	return snippet(text)
}

// snippet returns the first and the last lines of a text.
func snippet(text []byte) (lines [][]span) {
	if text = bytes.TrimRight(text, "\r\n"); len(text) == 0 {
		return nil
	}
	all := bytes.Split(text, []byte("\n"))
	if over := len(all) - 2*snippetLines; over > 1 {
		all = slices.Replace(all, snippetLines, snippetLines+over, fmt.Appendf(nil, "… %d more lines", over))
	}
	for _, line := range all {
		lines = append(lines, new(pen).paint(string(line[:min(len(line), maxSnippetLineBytes)])))
	}
	return lines
}

// lastLines returns the end of a text. A console begins with what every invocation prints.
func lastLines(text []byte, n int) []byte {
	text = bytes.TrimRight(text, "\r\n")
	from := len(text)
	for ; n > 0 && from > 0; n-- {
		from = max(0, bytes.LastIndexByte(text[:from], '\n'))
	}
	return bytes.TrimPrefix(text[from:], []byte("\n"))
}

// console returns what Bazel printed, or why the reader does not get it.
func (r run) console(v *visit) (text []byte, whyNot string) {
	switch {
	case len(r.Console) == 0:
		return nil, "Bazel has sent no console. It needs --bes_backend for that."
	case r.Account != v.Reader.Account:
		return nil, "The console is as private as logs, so only " + r.Name + " sees it."
	case v.Reader.logKey == nil:
		return nil, "The console is encrypted, and this login has withheld its key (--no-logs)."
	}
	text, err := buildevents.OpenConsole(v.Reader.logKey, r.ID, r.Console)
	if err != nil {
		return nil, "The log key of this login does not decrypt the console."
	}
	return text, ""
}

func (w *Window) consolePage(v *visit) (*view, error) {
	r, err := w.runOf(v)
	if err != nil {
		return nil, err
	}
	text, why := r.console(v)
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
		if n.Build == nil && actionKey(n) == v.PathValue("key") {
			a := noted{InvocationNote: n, Run: *r}
			return &view{Template: "action", Title: a.Title(), Tab: "Bazel", Data: a}, nil
		}
	}
	return nil, status.Error(codes.NotFound, "this invocation has no such action")
}
