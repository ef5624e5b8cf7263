package ui

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/internal/reapi/tokens"
)

func TestLastLines(t *testing.T) {
	for _, c := range []struct {
		text string
		n    int
		want string
	}{{"a\nb\nc\n", 2, "b\nc\n"}, {"a\nb\nc", 1, "c"}, {"a\n\n\n", 2, "\n\n"}, {"a\nb\n", 5, "a\nb\n"}, {"a\n", 0, ""}, {"", 3, ""}} {
		if got := string(lastLines([]byte(c.text), c.n)); got != c.want {
			t.Errorf("%d lines of %q: %q, want %q", c.n, c.text, got, c.want)
		}
	}
}

// gavel logs --tail 3 once held the whole log, and so took 300 MB for a log of 64 MiB.
func TestATailHoldsLittleMoreThanItsLines(t *testing.T) {
	var log []byte
	for i := range 20_000 {
		log = fmt.Appendf(log, "line %d\n", i)
	}
	const partBytes = 1001
	for _, lines := range []int{0, 1, 3, 500, 30_000} {
		end, want := logTail{lines: lines}, lastLines(log, lines)
		end.add(client.LogPart{Text: []byte("the log of the first builder\n")})
		end.add(client.LogPart{Anew: true})
		for part := range slices.Chunk(log, partBytes) {
			end.add(client.LogPart{Text: part})
		}
		if !bytes.Equal(lastLines(end.text, lines), want) || cap(end.text) > 4*(len(want)+partBytes) {
			t.Errorf("%d lines have %d bytes, and the tail holds %d in a buffer of %d", lines, len(want), len(end.text), cap(end.text))
		}
	}
}

func TestStreamWritesWholeLines(t *testing.T) {
	var out strings.Builder
	var unfinished string
	l := (&Stream{Term: &cli.Terminal{Out: &out, Err: &out}, Prefix: "job | "}).Log(func(line string) { unfinished = line })
	for _, part := range []client.LogPart{{Text: []byte("one\n\ntw")}, {Text: []byte("o\nthr\x1b]0;")}} {
		if err := l.show(part, true); err != nil {
			t.Fatal(err)
		}
	}
	if want := "job | one\njob | \njob | two\n"; out.String() != want || unfinished != "thr" {
		t.Errorf("it wrote %q, and %q is unfinished", &out, unfinished)
	}
	out.Reset()
	if err := l.show(client.LogPart{Text: []byte("again\n"), Anew: true}, true); err != nil || !strings.HasPrefix(out.String(), "job | thr\njob | -- another worker") || !strings.HasSuffix(out.String(), "\njob | again\n") {
		t.Errorf("after another worker took over: %v, %q", err, &out)
	}
}

// gavel logs --tail --follow reads a log twice. Each reading gives the parts of all builders, in their order.
func TestASecondReadingGivesWhatIsNew(t *testing.T) {
	logOf := func(builders ...string) iter.Seq2[client.LogPart, error] {
		return func(yield func(client.LogPart, error) bool) {
			for builder, letters := range builders {
				for i, letter := range letters {
					if !yield(client.LogPart{Text: []byte{byte(letter), '\n'}, First: i == 0, Assignment: [32]byte{byte(builder)}, Offset: uint64(i)}, nil) {
						return
					}
				}
			}
		}
	}
	const anew = "-- another worker took over the build and started it again --\n"
	for _, c := range []struct {
		before, after []string
		want          string
	}{
		{[]string{"ab"}, []string{"abc"}, "c\n"},
		{[]string{"ab"}, []string{"ab", "x"}, anew + "x\n"},
		{[]string{"ab", "x"}, []string{"ab", "xy"}, "y\n"},
		{[]string{"ab", "x"}, []string{"", "xy"}, "y\n"}, // another coordinator answers, and lacks the first log
	} {
		var out strings.Builder
		l := NewLog(&cli.Terminal{Out: &out, Err: &out})
		err := errors.Join(
			l.read(logOf(c.before...), new(logTail).add),
			l.read(logOf(c.after...), func(part client.LogPart) error { return l.show(part, true) }),
		)
		if err != nil || out.String() != c.want {
			t.Errorf("%q after %q: %v, %q, want %q", c.after, c.before, err, &out, c.want)
		}
	}
}

func TestABlockHasNoControlCodeAndNoTokenOfGavel(t *testing.T) {
	t.Setenv("GITHUB_ACTIONS", "")
	t.Setenv("GITLAB_CI", "")
	var out strings.Builder
	l := (&Stream{Term: &cli.Terminal{Err: &out}, Title: "a\njob"}).Log(func(string) {})
	text := "10 %\r\x1b[0K100 %\n--remote_header=" + tokens.Token{}.String() + "\n"
	if err := l.show(client.LogPart{Text: []byte(text)}, true); err != nil {
		t.Fatal(err)
	}
	if want := "== a job\n100 %\n--remote_header=" + tokens.Prefix + "…\n"; out.String() != want {
		t.Errorf("it wrote %q, want %q", &out, want)
	}
}
