package client

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas/client"
	"gavel/internal/base/gitcheckout"
	"gavel/internal/base/lastlogerrors"
	"gavel/internal/display/words"
	"gavel/internal/project/upload"
	"gavel/raftfsm/build"
)

const (
	// shownLineBytes is the length at which lines from a failed build's log are truncated.
	shownLineBytes = 400
	// logTimeout is how long a report waits for a log that is long, or that the builder is still sending.
	logTimeout = 5 * time.Second
)

// explainLog adds the error and the last lines of the builder's log to the report. It gives up after logTimeout,
// so that a slow log does not delay the report.
func (r *Report) explainLog(ctx context.Context, f *Farm, b *gavelv1.Build, status string) {
	ctx, cancel := context.WithTimeout(ctx, logTimeout)
	defer cancel()
	log := new(logExcerpt)
	for part, err := range f.OpenLog(ctx, [32]byte(b.Id), true) {
		if err != nil {
			break
		}
		if part.Anew {
			log = new(logExcerpt)
		}
		_, _ = log.Write(part.Text) // never fails
	}
	r.showLog(log, status)
}

// logExcerpt is a writer that keeps the end of a log, and the lines around its first error.
type logExcerpt struct {
	end    Tail
	finder lastlogerrors.Finder
}

func (e *logExcerpt) Write(p []byte) (int, error) { return io.MultiWriter(&e.end, &e.finder).Write(p) }

// showLog sets LogEnd and LogError. status says how the log's command has ended.
func (r *Report) showLog(log *logExcerpt, status string) {
	r.LogEnd = displayLines(log.end.Lines(ShownLogLines))
	if status == build.StatusExited.String() { // if a limit or a signal killed the command, only the last lines matter
		r.LogError = errorAboveEnd(log.finder.Lines())
	}
}

// errorAboveEnd returns the text of `lines`, an excerpt of a failed build's log, if their first error may be too far
// from the log's end to appear in the last lines that the user sees. Otherwise it returns nil.
func errorAboveEnd(lines []lastlogerrors.Line) (text []string) {
	const alwaysShown = 5 // this many last lines are always shown, even if many jobs fail
	at, count := slices.IndexFunc(lines, lastlogerrors.IsError), 0
	for _, l := range lines {
		text, count = append(text, l.Text), max(count, l.Number)
	}
	if at < 0 || count <= ShownLogLines || count-lines[at].Number < alwaysShown {
		return nil
	}
	return displayLines(text)
}

// emptySubmodules returns a message that names the empty submodules in a build's inputs, or "" if there are none.
func emptySubmodules(ctx context.Context, store *client.Client, b *gavelv1.Build) string {
	ctx, cancel := context.WithTimeout(ctx, logTimeout)
	defer cancel()
	empty := upload.EmptySubmodules(ctx, store, storedAction(ctx, store, b).InputRoot)
	if len(empty) == 0 {
		return ""
	}
	return fmt.Sprintf("a submodule is empty: %s. If the build needs it, run `%s` and submit again", words.Paths(empty), gitcheckout.FetchSubmodules)
}

// displayLines returns the lines as a terminal would show them, and drops empty lines.
func displayLines(lines []string) (out []string) {
	for _, line := range lines {
		line = strings.TrimRight(line, "\r\t ")
		line = line[strings.LastIndexByte(line, '\r')+1:] // a progress counter overwrites its line; keep only the last text
		if len(line) > shownLineBytes {
			line = strings.ToValidUTF8(line[:shownLineBytes], "") + "…"
		}
		if line != "" {
			out = append(out, line)
		}
	}
	return out
}

// Tail is a writer that keeps only the end of a log.
type Tail struct{ buf bytes.Buffer }

const tailBytes = 8 << 10 // a few hundred lines; only the last ones are shown

func (t *Tail) Write(p []byte) (int, error) {
	t.buf.Write(p)
	if extra := t.buf.Len() - 2*tailBytes; extra > 0 {
		t.buf.Next(extra + tailBytes)
	}
	return len(p), nil
}

// Lines returns the last n lines.
func (t *Tail) Lines(n int) []string {
	text := strings.TrimRight(t.buf.String(), "\n")
	if text == "" {
		return nil
	}
	all := strings.Split(text, "\n")
	return all[max(0, len(all)-n):]
}

// ShownLogLines is how many lines of a failed command's log are shown.
const ShownLogLines = 15
