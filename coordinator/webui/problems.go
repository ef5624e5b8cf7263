package webui

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/bazelruns"
	"gavel/internal/base/lastlogerrors"
	"gavel/internal/base/lazyregexp"
	"gavel/internal/display"
	"gavel/internal/protocol/assurancepb"
	"gavel/raftfsm/build"
)

// problem is one reason why an invocation failed.
type problem struct {
	Headline  string
	Action    *runNote // nil if Bazel itself reports the problem
	Cases     []failedCase
	MoreCases int
	Snippet   [][]span
	Advice    string
}

// actionOutput holds a failed action's console output and its test.xml. Either may be nil.
type actionOutput struct{ printed, testXML []byte }

// testPreamble matches the lines that Bazel's wrapper prints before every test.
var testPreamble = lazyregexp.New(`\A(?:exec \$\{PAGER.*\n)?Executing tests from .*\n-+\n`)

const testMnemonic = bazelruns.TestMnemonic

// problemsOf returns a problem card for each failure of an invocation. All attempts of a test share one card, and flaky
// tests come last.
func problemsOf(r *run, console []byte, read func(*gavelv1.InvocationNote) actionOutput) (all []problem) {
	flaky, ends := r.flakyTests(), map[string]string{}
	for _, n := range r.Rows(withoutTests(r.Refutations, flaky)) {
		all = append(all, problem{
			Headline: "Bazel was given a wrong result for " + n.Title(), Action: &n,
			Advice: "Other machines refuted this early answer. Run bazel clean and build again.",
		})
	}
	for _, n := range r.Tests {
		ends[n.Target] = n.Detail
	}
	var failed []problem
	var printed []byte
	describe := func(n runNote) problem {
		var e actionOutput
		if len(failed) < maxSnippets {
			e = read(n.InvocationNote)
		}
		printed = append(printed, e.printed...)
		return actionProblem(n, ends[n.Target], e)
	}
	seen, explained := map[string]bool{}, 0
	for _, n := range r.Rows(withoutTests(r.Failures, flaky)) {
		if shard := n.Target + " " + bazelruns.ShardOf(n.InvocationNote); n.Mnemonic != testMnemonic || !seen[shard] {
			p := describe(n)
			failed, seen[shard] = append(failed, p), seen[shard] || n.Mnemonic == testMnemonic
			if n.Mnemonic != testMnemonic && p.Snippet != nil {
				explained = r.Failed // Bazel's words about these actions would repeat the cards
			}
		}
	}
	for _, n := range r.Rows(r.Tests) {
		if bazelruns.Bad(n.InvocationNote) && !flaky[n.Target] && !slices.ContainsFunc(r.Failures, of(n.Target)) {
			failed = append(failed, problem{Headline: "Test " + n.Title() + " " + visible(n.Detail)})
		}
	}
	for _, target := range slices.Sorted(maps.Keys(flaky))[:min(len(flaky), actionRows)] {
		var p problem
		if i := slices.IndexFunc(r.Failures, testOf(target)); i >= 0 {
			p = describe(runNote{r.Failures[i], *r})
		}
		failed = append(failed, r.flakyProblem(target, p))
	}
	if r.Outcome() == display.Failed {
		all = append(all, bazelProblems(console, printed, explained, len(all)+len(failed) > 0)...)
		if len(all)+len(failed) == 0 {
			return []problem{bareProblem(r)}
		}
	}
	return append(all, failed...)
}

func of(target string) func(*gavelv1.InvocationNote) bool {
	return func(n *gavelv1.InvocationNote) bool { return n.Target == target }
}

// actionProblem returns the problem card for a failed action. testEnd is the status that Bazel reported for the
// action's test, or "".
func actionProblem(n runNote, testEnd string, e actionOutput) problem {
	p := problem{Headline: n.Title() + " failed", Action: &n, Snippet: snippet(lastlogerrors.In(testPreamble.ReplaceAll(e.printed, nil)))}
	p.Cases, p.MoreCases = failedCases(e.testXML)
	switch {
	case n.Mnemonic == testMnemonic && testEnd == "timed out":
		p.Headline = "Test " + n.Title() + " timed out"
	case n.Mnemonic == testMnemonic:
		p.Headline = "Test " + p.Headline
	case strings.Contains(n.Mnemonic, "Compile") || n.Mnemonic == "Javac" || n.Mnemonic == "Rustc":
		p.Headline += " to compile"
	case strings.HasSuffix(n.Mnemonic, "Link"):
		p.Headline += " to link"
	}
	return p
}

// snippet converts lines of a log to coloured spans. The lines of the error are bold.
func snippet(lines []lastlogerrors.Line) (painted [][]span) {
	for _, l := range lines {
		if len(l.Text) > maxSnippetLineBytes {
			l.Text = strings.ToValidUTF8(l.Text[:maxSnippetLineBytes], "") + "…"
		}
		spans := (&pen{bold: l.Error}).paint(l.Text)
		if l.Number == 0 {
			spans = []span{{Text: l.Text, Class: "muted"}}
		}
		painted = append(painted, spans)
	}
	return painted
}

// bareProblem returns the problem card for a failed invocation whose error messages the user cannot see.
func bareProblem(r *run) problem {
	if r.Jobs() {
		return problem{Headline: "Not every job has a result", Advice: "The output of " + visible(r.JobsCommand()) + " says why."}
	}
	if len(r.Targets) > 0 && bazelruns.Bad(r.Targets[0]) {
		return problem{Headline: visible(r.Targets[0].Target) + " failed to build"}
	}
	return problem{Headline: "Bazel failed before the farm saw an action fail"}
}

// outputOfAction returns the console output and the test report of a failed action, as far as the user may see them. It
// ignores errors, because the action's own page explains why nothing is shown.
func (w *Window) outputOfAction(v *visit, n *gavelv1.InvocationNote) (e actionOutput) {
	b := w.buildOfNote(v, n)
	if b == nil || !w.mayRead(v, b) {
		return e
	}
	e.printed, _ = w.consoleOutput(v, b, rowOf(n))
	if n.Mnemonic == testMnemonic && v.Reader.logKey != nil {
		e.testXML = w.testXML(v, b, rowOf(n))
	}
	return e
}

// buildOfNote returns the build that a note names, or nil.
func (w *Window) buildOfNote(v *visit, n *gavelv1.InvocationNote) *gavelv1.Build {
	if len(n.Build) != len(build.ID{}) {
		return nil
	}
	found, _ := w.Farm.FindHere(v.Context(), build.ID(n.Build))
	if found == nil {
		return nil
	}
	return w.Farm.ViewFor(v.Reader.Account, found)
}

// rejectedResults holds the workers' results that the farm has rejected in one invocation.
type rejectedResults struct {
	runNote           // the first one, or the first of a convicted worker
	Others  []runNote // the rest
	Votes   []vote    // on the first one
	// Spread says that Bazel received a wrong result before the verdict.
	Spread bool
	// WarmOnly says that every machine that got the accepted result used directories kept from earlier builds.
	WarmOnly bool
}

// vote is the result of one worker.
type vote struct {
	Worker, Part string
	Result       []byte
	Says         string // how it compares with the accepted result
}

// votesOf returns the results of a build's workers. A worker that only hit a time or memory limit is not marked as
// rejected.
func votesOf(b *gavelv1.Build) (votes []vote) {
	for _, a := range b.GetAttempts() {
		if len(a.Result) == 0 || a.Round == build.RoundRecheck.String() {
			continue
		}
		says := "rejected"
		switch {
		case bytes.Equal(a.Result, b.Result):
			says = "agrees"
		case a.Slashed:
		case a.Status == build.StatusTimeout.String():
			says = "timed out"
		case a.Status == build.StatusOOM.String():
			says = "out of memory"
		}
		votes = append(votes, vote{a.Worker, new(buildPage).Part(a), a.Result, says})
	}
	return votes
}

// Badge returns the text of the trust badge for the rejected results.
func (c *rejectedResults) Badge() string {
	return (&display.Overview{Trust: c.How(), WarmOnly: c.WarmOnly}).Badge()
}

// onlyWarm reports whether every machine that got an action's result used directories kept from earlier builds. b is
// the action's build, or nil.
func onlyWarm(b *gavelv1.Build, n *gavelv1.InvocationNote) bool {
	row := -1
	if n.Row != nil {
		row = int(*n.Row)
	}
	return b != nil && assurancepb.OfRow(b, row).Warm
}

// rejectedResultsOf returns the rejected results of an invocation, or nil if there are none.
func (w *Window) rejectedResultsOf(v *visit, r *run) *rejectedResults {
	all := r.Rows(withoutTests(r.Catches, r.flakyTests()))
	if len(all) == 0 {
		return nil
	}
	first := max(0, slices.IndexFunc(all, func(n runNote) bool { return n.How() == display.ForgerCaught }))
	c := &rejectedResults{runNote: all[first], Spread: len(r.Refutations) > 0}
	c.Others = slices.Delete(all, first, first+1)
	b := w.buildOfNote(v, c.InvocationNote)
	c.Votes, c.WarmOnly = votesOf(b), onlyWarm(b, c.InvocationNote)
	return c
}
