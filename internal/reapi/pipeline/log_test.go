package pipeline

import (
	"bytes"
	"strings"
	"testing"
)

func TestWhyOutputsAreMissing(t *testing.T) {
	const absent = "gavel: the output \"a/b\" was not made\n"
	const refused = "gavel: \"a/link\" is a symlink to \"/etc\", an absolute path\n"
	const stood = "gavel: \"x\" lay in DIR already and the command did not touch it, so it is no result. Remove it\n"
	for _, c := range []struct {
		name, log, rest string
		refused         bool
	}{
		{"nothing said", "", "", false},
		{"not made", "hello\n" + absent, "hello\n", false},
		{"not taken", "hello\n" + refused, "hello\n" + refused, true},
		{"both", refused + absent, refused, true},
		{"in a line of the command", "done" + refused, "done" + refused, true},
		{"not made, in a line", "done" + absent, "done", false},
		{"not stored", "gavel: the outputs cannot be stored: x\n", "gavel: the outputs cannot be stored: x\n", true},
		{"an input", "hello\n" + stood, "hello\n" + stood, false},
		{"printed by the command", refused + "hello\n", refused + "hello\n", false},
	} {
		if refused, rest := whyMissing([]byte(c.log)); refused != c.refused || string(rest) != c.rest {
			t.Errorf("%s: refused %v, rest %q; want %v, %q", c.name, refused, rest, c.refused, c.rest)
		}
	}
}

// Of a long log the beginning and the end are shown, however it comes in.
func TestLongLogsHaveAnEnd(t *testing.T) {
	text := bytes.Repeat([]byte("0123456789abcde\n"), 4*maxLogBytes/16)
	for _, size := range []int{1 << 10, 100_000, len(text)} {
		p := printed{maximum: maxLogBytes}
		for rest := text; len(rest) > 0; rest = rest[min(size, len(rest)):] {
			p.add(rest[:min(size, len(rest))])
		}
		got := p.bytes()
		if !bytes.HasPrefix(got, text[:maxLogBytes]) || !bytes.HasSuffix(got, text[len(text)-maxEndBytes:]) || len(got) > maxLogBytes+3*maxEndBytes {
			t.Errorf("in pieces of %d bytes: %d bytes are left, and beginning or end is missing", size, len(got))
		}
		if !strings.Contains(string(got), "bytes are left out here") {
			t.Errorf("in pieces of %d bytes: nothing says that bytes are left out", size)
		}
	}
	short := printed{maximum: maxLogBytes}
	short.add([]byte("hello"))
	if got := short.bytes(); string(got) != "hello" {
		t.Errorf("a short log is %q", got)
	}
}
