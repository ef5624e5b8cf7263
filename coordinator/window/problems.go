package window

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/internal/invocation"
	"gavel/internal/protocol/assured"
	"gavel/internal/protocol/overview"
	"gavel/raftfsm/build"
)

// problem is one reason why an invocation failed.
type problem struct {
	Headline string
	Action   *noted // nil if Bazel itself reports the problem
	Snippet  [][]span
	Advice   string
}

var (
	// absentFile matches how compilers and shells say that a file is missing.
	absentFile = regexp.MustCompile(`([^\s:'"]{1,200})'?(?:: No such file or directory| file not found)`)
	// missingInput matches how Bazel says that a declared source file is missing.
	missingInput = regexp.MustCompile(`(?m)ERROR: .*missing input file '([^'\n]{1,200})'`)
	// testPreamble matches the lines that Bazel's wrapper prints before every test.
	testPreamble = regexp.MustCompile(`\A(?:exec \$\{PAGER.*\n)?Executing tests from .*\n-+\n`)
)

const testMnemonic = "TestRunner"

// problemsOf returns what has failed in a run. printed returns what an action printed, or nil.
func problemsOf(r *run, console []byte, printed func(*gavelv1.InvocationNote) []byte) (all []problem) {
	for _, n := range r.Rows(r.Refutations) {
		all = append(all, problem{
			Headline: "Bazel was given a wrong result for " + n.Title(), Action: &n,
			Advice: "Other machines refuted this early answer. Run bazel clean and build again.",
		})
	}
	ends := map[string]string{} // of the tests
	for _, n := range r.Tests {
		ends[n.Target] = n.Detail
	}
	explained := false
	for i, n := range r.Rows(r.Failures) {
		var text []byte
		if i < maxSnippets {
			text = printed(n.InvocationNote)
		}
		explained = explained || len(text) > 0
		all = append(all, actionProblem(n, ends[n.Target], text))
	}
	for _, n := range r.Rows(r.Tests) {
		if invocation.Bad(n.InvocationNote) && !slices.ContainsFunc(r.Failures, func(f *gavelv1.InvocationNote) bool { return f.Target == n.Target }) {
			all = append(all, problem{Headline: "Test " + n.Title() + " " + visible(n.Detail)})
		}
	}
	if r.Outcome() != overview.Failed {
		return all
	}
	if p, ok := consoleProblem(console); ok && (!explained || p.Advice != "") {
		all = append(all, p)
	}
	if len(all) == 0 {
		all = append(all, bareProblem(r))
	}
	return all
}

// actionProblem describes a failed action. testEnd is how Bazel says that its test ended, or "".
func actionProblem(n noted, testEnd string, printed []byte) problem {
	printed = testPreamble.ReplaceAll(printed, nil)
	p := problem{Headline: n.Title() + " failed", Action: &n, Snippet: snippet(printed)}
	compiles := strings.Contains(n.Mnemonic, "Compile") || n.Mnemonic == "Javac" || n.Mnemonic == "Rustc"
	switch {
	case n.Mnemonic == testMnemonic && testEnd == "flaky":
		p.Headline = "Test " + n.Title() + " failed, and passed in another attempt"
	case n.Mnemonic == testMnemonic && testEnd == "timed out":
		p.Headline = "Test " + n.Title() + " timed out"
	case n.Mnemonic == testMnemonic:
		p.Headline = "Test " + p.Headline
	case compiles:
		p.Headline += " to compile"
	case strings.HasSuffix(n.Mnemonic, "Link"):
		p.Headline += " to link"
	}
	if m := absentFile.FindSubmatch(escapes.ReplaceAll(printed[max(0, len(printed)-maxLineBytes):], nil)); m != nil {
		file := clip(string(m[1]))
		p.Advice = fmt.Sprintf("The action did not find %s. It gets only the files that its target declares. If it needs this one, add it to srcs, hdrs, data or deps.", file)
		if compiles {
			p.Headline += ": " + file + " is missing"
		}
	}
	return p
}

// consoleProblem describes the errors that Bazel printed.
func consoleProblem(console []byte) (_ problem, ok bool) {
	at := bytes.Index(console, []byte("ERROR: "))
	if at < 0 {
		return problem{}, false
	}
	p := problem{Headline: "Bazel reported an error"}
	if m := missingInput.FindSubmatchIndex(console); m != nil {
		at, p.Headline = m[0], "The input "+clip(string(console[m[2]:m[3]]))+" is missing"
		p.Advice = "A BUILD file names this file, and the workspace does not have it. Add the file, or correct its name."
	}
	var errors []byte
	for line := range bytes.Lines(console[at:]) {
		if plain := escapes.ReplaceAll(line, nil); !consoleNoise.Match(plain) {
			errors = append(errors, line...)
		}
	}
	p.Snippet = snippet(errors)
	return p, true
}

// consoleNoise matches the lines that Bazel prints after every error.
var consoleNoise = regexp.MustCompile(`^\r?(INFO: |FAILED: Build did NOT|Use --verbose_failures|Loading: |Analyzing: |\[[\d,]+ / [\d,]+\]|\s*$)`)

// bareProblem describes a failure whose errors the reader cannot see.
func bareProblem(r *run) problem {
	if len(r.Targets) > 0 && invocation.Bad(r.Targets[0]) {
		return problem{Headline: visible(r.Targets[0].Target) + " failed to build"}
	}
	return problem{Headline: "Bazel failed before the farm saw an action fail"}
}

// printedBy returns what an action printed, or nil. The action's own page says why there is nothing.
func (w *Window) printedBy(v *visit, n *gavelv1.InvocationNote) []byte {
	b := w.buildOfNote(v, n)
	if b == nil || !v.owns(b) {
		return nil
	}
	text, _ := w.printed(v, b, rowOf(n))
	return text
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

// catch is the results that the farm has rejected in a run.
type catch struct {
	noted          // the first one, or the first of a convicted worker
	Others []noted // the rest
	Votes  []vote  // on the first one
	// Spread says that Bazel had a wrong result before the verdict.
	Spread bool
	// WarmOnly says that no machine built the accepted result cold.
	WarmOnly bool
}

// vote is the result of one worker.
type vote struct {
	Worker, Part string
	Result       []byte
	Says         string // how it compares with the accepted result
}

// votesOf returns the results of a build's workers. A worker that only hit a limit has sent no wrong result.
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

// Badge returns the trust that follows from the rejected results.
func (c *catch) Badge() string {
	return (&overview.Overview{Trust: c.How(), WarmOnly: c.WarmOnly}).Badge()
}

// onlyWarm reports whether no machine built the result of an action cold. b is the action's build, or nil.
func onlyWarm(b *gavelv1.Build, n *gavelv1.InvocationNote) bool {
	row := -1
	if n.Row != nil {
		row = int(*n.Row)
	}
	return b != nil && assured.OfRow(b, row).Warm
}

// catchOf returns nil if no result was rejected.
func (w *Window) catchOf(v *visit, r *run) *catch {
	all := r.Rows(r.Catches)
	if len(all) == 0 {
		return nil
	}
	first := max(0, slices.IndexFunc(all, func(n noted) bool { return n.How() == overview.ForgerCaught }))
	c := &catch{noted: all[first], Spread: len(r.Refutations) > 0}
	c.Others = slices.Delete(all, first, first+1)
	b := w.buildOfNote(v, c.InvocationNote)
	c.Votes, c.WarmOnly = votesOf(b), onlyWarm(b, c.InvocationNote)
	return c
}
