package cli

import (
	"bytes"
	"testing"
)

// Long sentences once broke in the middle of a word at the terminal's edge.
func TestWrap(t *testing.T) {
	for _, c := range []struct {
		text, want string
		width      int
	}{
		{"a short line", "a short line", 80},
		{"one two three", "one two\n  three", 8},
		{"  one two three", "  one\n    two\n    three", 8},
		{"one two three", "one two three", 0},
		{"a-word-without-end and more", "a-word-without-end\n  and more", 10},
		{"two\nlines of words\n", "two\nlines of\n  words\n", 8},
		{"\x1b[31mred\x1b[0m word", "\x1b[31mred\x1b[0m word", 8},
		{"äöü äöü", "äöü äöü", 7},
	} {
		if got := Fit(c.text, c.width); got != c.want {
			t.Errorf("%q in %d columns is %q, want %q", c.text, c.width, got, c.want)
		}
	}
	if got, want := reflow("a text of\ntwo lines\n\n  an example\n  another\nmore\n", 12), "a text of\ntwo lines\n\n  an example\n  another\nmore\n"; got != want {
		t.Errorf("paragraphs are %q, want %q", got, want)
	}
	if got := cutTo("uploading a/long/directory", 10); got != "uploading…" {
		t.Errorf("cut to %q", got)
	}
}

// A line that is written over never mixes with one that stays.
func TestLineThatIsWrittenOver(t *testing.T) {
	var err bytes.Buffer
	term := &Terminal{Err: &err, Live: true}
	term.writeOver("50 %")
	term.writeOver("50 %")
	term.Say("a word")
	term.writeOver("")
	if want := clearLine + "50 %" + clearLine + "a word\n50 %" + clearLine; err.String() != want {
		t.Errorf("wrote %q, want %q", &err, want)
	}
}

func TestStatusLineCountsWideCharacters(t *testing.T) {
	if got := cutTo("building 漢字漢字", 14); got != "building 漢字…" {
		t.Errorf("it is %q", got)
	}
}
