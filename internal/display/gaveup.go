package display

import (
	"fmt"
	"slices"
	"strings"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/lazyregexp"
	"gavel/internal/base/printable"
	"gavel/internal/display/words"
	"gavel/raftfsm/build"
)

// This file formats the reason that a worker gives for abandoning an assignment. The text is untrusted, so no verdict,
// payment or retry depends on it. Worker, coordinator and client each reduce it to one short line.

const (
	// MaxBytes limits the length of the reason that a worker gives for abandoning a build. It is enough for a sandbox's
	// error that is wrapped a few times.
	MaxBytes = 400
	// shownReasons limits the distinct reasons in one message, because each worker of a large pool may give a different
	// one.
	shownReasons = 3
	cut          = " … "
)

// serviceCommand matches the start of a log command of GitHub, Azure or TeamCity. A reason must not contain one,
// because Bazel prints the reason unchanged.
var serviceCommand = lazyregexp.New(`##([A-Za-z]*\[)`)

// GaveUpLine converts a text to one printable line of at most MaxBytes bytes. A longer text loses its middle, because the
// cause of a wrapped error is at its end. Double quotes become single quotes, so the line is safe to print in quotes.
// Sequences that a CI service would take for a command, such as "::", are broken up.
func GaveUpLine(text string) string {
	text = strings.ReplaceAll(printable.Spaced(text), `"`, "'")
	text = serviceCommand.ReplaceAllString(text, "## $1")
	for range 2 { // one pass leaves a pair of three colons
		text = strings.ReplaceAll(text, "::", ": :")
	}
	text = strings.Join(strings.Fields(text), " ")
	if len(text) <= MaxBytes {
		return text
	}
	half := (MaxBytes - len(cut)) / 2
	part := func(s string) string { return strings.TrimSpace(strings.ToValidUTF8(s, "")) }
	return part(text[:half]) + cut + part(text[len(text)-half:])
}

// GaveUpReason returns the farm's reason for a build's verdict. If workers gave up the build, their reasons follow, as the
// function Sentences formats them.
func GaveUpReason(b *gavelv1.Build) string {
	said := GaveUpSentences(b)
	if b.Reason == "" || said == "" {
		return b.Reason + said
	}
	return b.Reason + ". " + said
}

// GaveUpSentences returns a text with the reasons for which workers gave up a build. It is empty if no worker gave a reason,
// or if other workers completed the build.
func GaveUpSentences(b *gavelv1.Build) string {
	if slices.Contains([]string{build.Agreed.String(), build.Judged.String(), build.Unsampled.String()}, b.Verdict) {
		return ""
	}
	var reasons []string
	workers := map[string][]string{}
	for _, a := range b.Attempts {
		reason := GaveUpLine(a.GaveUp)
		if reason == "" || slices.Contains(workers[reason], a.Worker) {
			continue
		}
		if workers[reason] == nil {
			reasons = append(reasons, reason)
		}
		workers[reason] = append(workers[reason], a.Worker)
	}
	var said []string
	for _, reason := range reasons[:min(len(reasons), shownReasons)] {
		said = append(said, fmt.Sprintf(`%s gave up: "%s"`, who(workers[reason]), reason))
	}
	if more := len(reasons) - len(said); more > 0 {
		said = append(said, "The build's page has "+words.Count(more, "more reason"))
	}
	return strings.Join(said, ". ")
}

func who(workers []string) string {
	if len(workers) == 1 {
		return "Worker " + GaveUpLine(workers[0])
	}
	return fmt.Sprintf("Worker %s and %s", GaveUpLine(workers[0]), words.Count(len(workers)-1, "other"))
}
