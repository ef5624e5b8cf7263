package client

import (
	"bytes"
	"context"
	"strings"
	"time"

	"gavel/api/client/internal/whyfailed"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas/client"
)

const (
	// shownLineBytes is the length at which lines from a failed build's log are truncated.
	shownLineBytes = 400
	// logPatience is how long a report waits for a log that is long, or that the builder is still sending.
	logPatience = 5 * time.Second
)

// explainLog adds the last lines of a failed build's log to the report, and returns the cause of failure that it
// finds in them.
func (r *Report) explainLog(ctx context.Context, f *Farm, store *client.Client, b *gavelv1.Build) (cause string) {
	end := f.logEnd(ctx, [32]byte(b.Id))
	r.LogEnd = readable(end.Lines(ShownLogLines))
	return whyfailed.Explain(end.buf.String(), func() []string {
		ctx, cancel := context.WithTimeout(ctx, logPatience)
		defer cancel()
		return whyfailed.EmptySubmodules(ctx, store, storedAction(ctx, store, b).InputRoot)
	})
}

// logEnd returns the last lines of a build's log. It gives up after logPatience, so that a slow log does not delay
// the report.
func (f *Farm) logEnd(ctx context.Context, id [32]byte) *Tail {
	ctx, cancel := context.WithTimeout(ctx, logPatience)
	defer cancel()
	end := &Tail{}
	for part, err := range f.OpenLog(ctx, id, true) {
		if err != nil {
			break
		}
		if part.Anew {
			end = &Tail{}
		}
		_, _ = end.Write(part.Text) // never fails
	}
	return end
}

// readable returns lines as a terminal would show them, without empty ones.
func readable(lines []string) (out []string) {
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

// Tail keeps the end of a log.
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
