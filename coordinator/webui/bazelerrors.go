package webui

import (
	"bytes"
	"fmt"
	"slices"

	"gavel/internal/base/lastlogerrors"
	"gavel/internal/base/lazyregexp"
)

var (
	// otherMessage matches the console lines that begin another message of Bazel, and so end the text of an error.
	otherMessage = lazyregexp.New(`^(INFO: |WARNING: |DEBUG: |FAIL(ED)?: |Use --|Loading: |Analyzing: |Target \S+ (failed|up-to-date)|\[[\d,]+ / [\d,]+\]|(//|@)\S+ +[A-Z(]|Executed \d+ out of )`)
	// actionError matches Bazel's message about a failed action. summaryError matches the summaries that Bazel prints after
	// other errors.
	actionError  = lazyregexp.New(` failed:? \((Exit|Segm|Abort|Kill|Time)|\bfailed: \(`)
	summaryError = lazyregexp.New(`^ERROR: (Build did NOT|Build failed|command succeeded, but|Couldn't start the build|Analysis of target \S+ failed; build aborted(: Analysis.*)?$|.* input file\(s\) do not exist)`)
)

// bazelError is a message of Bazel's console that begins with "ERROR: ".
type bazelError struct {
	plain      []byte // head without colours
	head, body []byte
}

// bazelErrors returns the distinct errors in Bazel's console output. It skips the logs of tests.
func bazelErrors(console []byte) (all []bazelError) {
	open, inTest, seen := false, false, map[string]bool{}
	for line := range bytes.Lines(console) {
		plain := bytes.Trim(escapes.ReplaceAll(line, nil), "\r\n")
		switch {
		case inTest:
			inTest = len(plain) != 80 || len(bytes.Trim(plain, "=")) > 0
		case bytes.HasPrefix(plain, []byte("==================== Test output for ")):
			open, inTest = false, true
		case bytes.HasPrefix(plain, []byte("ERROR: ")):
			if open = !seen[string(plain)]; open {
				all, seen[string(plain)] = append(all, bazelError{plain: plain, head: bytes.TrimRight(line, "\r\n")}), true
			}
		case open && !otherMessage.Match(plain):
			all[len(all)-1].body = append(all[len(all)-1].body, line...)
		default:
			open = false
		}
	}
	return all
}

// bazelProblems returns a card for the errors in Bazel's console that no other card of the page shows. `explained` is
// the number of failed actions that other cards explain, and `printed` is the output of those actions. `others` says
// whether the page has any other card.
func bazelProblems(console, printed []byte, explained int, others bool) []problem {
	all := bazelErrors(console)
	rest := slices.DeleteFunc(slices.Clone(all), func(e bazelError) bool { return actionError.Match(e.plain) })
	if len(all)-len(rest) <= explained { // or else one has failed on Bazel's machine
		all = rest
	}
	quoted := map[string]bool{}
	for line := range bytes.Lines(printed) {
		if bytes.Contains(line, []byte("ERROR: ")) {
			quoted[string(bytes.Trim(escapes.ReplaceAll(line, nil), "\r\n"))] = true
		}
	}
	rest = slices.DeleteFunc(slices.Clone(all), func(e bazelError) bool { return summaryError.Match(e.plain) || quoted[string(e.plain)] })
	if others || len(rest) > 0 {
		all = rest
	}
	if len(all) == 0 {
		return nil
	}
	p := problem{Headline: "Bazel reported an error"}
	if len(all) > 1 {
		p.Headline = fmt.Sprintf("Bazel reported %d errors", len(all))
	}
	if len(all) > maxSnippets {
		p.Advice = fmt.Sprintf("These are the first %d. The console has all.", maxSnippets)
	}
	for _, e := range all[:min(len(all), maxSnippets)] {
		p.Snippet = append(p.Snippet, snippet(append([]lastlogerrors.Line{{Text: string(e.head), Number: 1, Error: true}}, lastlogerrors.In(e.body)...))...)
	}
	return []problem{p}
}
