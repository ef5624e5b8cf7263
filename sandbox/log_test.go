package sandbox

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"gavel/internal/testkit/longtest"
)

var missingHere = regexp.MustCompile(`gavel: the command prints more [^\n]*\ngavel: ([0-9]+) bytes of the log are missing here\n`)

// Earlier, only the beginning of a log that was too long was kept, and not the error at its
// end.
func TestEndedLogKeepsBothEnds(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		limit := rapid.Int64Range(1, 200).Draw(t, "limit")
		parts := rapid.SliceOf(rapid.SliceOfN(rapid.SampledFrom([]byte("abcdefgh\n")), 0, 70)).Draw(t, "parts")
		var out bytes.Buffer
		l := NewEndedLog(&out, limit)
		var all []byte
		for _, p := range parts {
			all = append(all, p...)
			if n, err := l.Write(p); n != len(p) || err != nil {
				t.Fatalf("wrote %d of %d, %v", n, len(p), err)
			}
		}
		truncated := l.Truncated()
		l.End()
		if over := int64(len(all)) > limit; truncated != over || l.Truncated() != over {
			t.Fatalf("%d bytes within %d: truncated %v, after the end %v", len(all), limit, truncated, l.Truncated())
		}
		if !truncated {
			if out.String() != string(all) {
				t.Fatalf("log %q became %q", all, out.String())
			}
			return
		}
		at := missingHere.FindStringSubmatchIndex(out.String())
		if at == nil {
			t.Fatalf("no gap is noted in %q", out.String())
		}
		head, tail, missing := out.String()[:at[0]], out.String()[at[1]:], out.String()[at[2]:at[3]]
		right := func(head string) bool {
			return strings.HasPrefix(string(all), head) && strings.HasSuffix(string(all), tail) &&
				fmt.Sprint(len(all)-len(head)-len(tail)) == missing && int64(len(head)+len(tail)) <= limit
		}
		// The line break before the note belongs to the log or to the note.
		if !right(head) && !right(strings.TrimSuffix(head, "\n")) {
			t.Fatalf("with a limit of %d the log %q became %q", limit, all, out.String())
		}
	})
}

// Lines beside the gap are complete.
func TestEndedLogCutsBetweenLines(t *testing.T) {
	longtest.Slow(t)
	var out bytes.Buffer
	const limit = 16 << 20
	l := NewEndedLog(&out, limit)
	const lines = 4_000_000
	for i := range lines {
		fmt.Fprintf(l, "line %07d\n", i)
	}
	l.End()
	shown, gaps, next := 0, 0, 0
	for line := range strings.Lines(out.String()) {
		var n int
		if strings.HasPrefix(line, "gavel: ") {
			gaps++
			next = -1
			continue
		}
		if _, err := fmt.Sscanf(line, "line %07d\n", &n); err != nil || len(line) != 13 || next >= 0 && n != next {
			t.Fatalf("%q after line %d (%v)", line, next-1, err)
		}
		next = n + 1
		shown++
	}
	if next != lines || gaps != 2 || shown < (limit-2*logLineBytes)/13 {
		t.Errorf("the last line is %d, %d lines are shown, %d are gavel's", next-1, shown, gaps)
	}
}

// If a log is one long line, it is cut: its first and last part are kept.
func TestEndedLogOfOneLine(t *testing.T) {
	var out bytes.Buffer
	l := NewEndedLog(&out, 1<<20)
	for range 100 {
		_, _ = l.Write(bytes.Repeat([]byte("x"), 64<<10))
	}
	_, _ = l.Write([]byte("the error"))
	l.End()
	if s := out.String(); !strings.HasPrefix(s, "xxx") || !strings.HasSuffix(s, "xxxthe error") || len(s) < 1<<20 || len(s) > 1<<20+300 || !missingHere.MatchString(s) {
		t.Errorf("%d bytes: %.20q … %q", len(s), s, s[len(s)-20:])
	}
}

// Earlier versions had no End. Without it, a log that fits is passed on completely, and
// only the beginning of a longer one.
func TestCappedLogKeepsAPrefix(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		limit := rapid.Int64Range(1, 50).Draw(t, "limit")
		parts := rapid.SliceOf(rapid.SliceOf(rapid.SampledFrom([]byte("abc\n")))).Draw(t, "parts")
		var out bytes.Buffer
		l := NewCappedLog(&out, limit)
		for _, p := range parts {
			_, _ = l.Write(p)
		}
		all := string(slices.Concat(parts...))
		cut := int64(len(all)) > limit
		if cut {
			all = all[:limit]
			if all[limit-1] != '\n' {
				all += "\n"
			}
			all += fmt.Sprintf("gavel: the log is cut here, after %d bytes\n", limit)
		}
		if out.String() != all || l.Truncated() != cut {
			t.Fatalf("log %q, truncated %v, want %q", out.String(), l.Truncated(), all)
		}
	})
}

type brokenWriter struct{}

func (brokenWriter) Write([]byte) (int, error) { return 0, errors.New("broken") }

func TestABrokenLogReaderStopsNothing(t *testing.T) {
	l := NewCappedLog(brokenWriter{}, 10)
	for range 3 {
		if n, err := l.Write([]byte("abc")); n != 3 || err != nil {
			t.Errorf("%d %v", n, err)
		}
	}
	if !l.Truncated() {
		t.Error("a lost log is not reported")
	}
	l.End()
	if _, err := NewCappedLog(nil, 10).Write([]byte("x")); err != nil {
		t.Error(err)
	}
}
