package console

import (
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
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
