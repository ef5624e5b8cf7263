package ui

import (
	"regexp"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"
)

var outputs = []struct{ name, in, want string }{
	{"text", "a\tb 漢字 é\n\nlast", "a\tb 漢字 é\n\nlast\n"},
	{"colours", "\x1b[01;31merror\x1b[m\x1b[K: x\n", "\x1b[01;31merror\x1b[m: x\n"},
	{"a colour that is left on", "\x1b[38:2::1:2:3ma\nb", "\x1b[38:2::1:2:3ma\x1b[0m\n\x1b[38:2::1:2:3mb\x1b[0m\n"},
	{"a reset with a colour", "\x1b[1ma\x1b[0;32m\nb\n", "\x1b[1ma\x1b[0;32m\x1b[0m\n\x1b[0;32mb\x1b[0m\n"},
	{"title", "a\x1b]0;title\ab\n", "ab\n"},
	{"link", "\x1b]8;;http://example.org\x1b\\text\x1b]8;;\x1b\\\n", "text\n"},
	{"clipboard", "a\x1b]52;c;ZWNobw==\u009cb\n", "ab\n"},
	{"cursor", "a\x1b[2J\x1b[1;1H\x1b[3A\x1b7\x1bM\x1bc\b\v\f\a\x00\x7fb\n", "ab\n"},
	{"modes", "a\x1b[?1049h\x1b[>4;2m\x1b[1 m\x1b(0\x1b#8\x0eb\n", "ab\n"},
	{"strings", "a\x1bP$qm\x1b\\\x1b_G\x1b\\\x1b^p\x1b\\\x1bXs\x1b\\b\n", "ab\n"},
	{"C1", "a\u009b2J\x9b2J\u009d0;t\a\x90q\x9c\u0085b\n", "ab\n"},
	{"a string without an end", "a\x1b]0;title\nerror\n", "a\nerror\n"},
	{"a cancelled sequence", "a\x1b[3\x181m\n", "a1m\n"},
	{"a sequence in a sequence", "\x1b\x1b[2J[2Ja\x1b[", "[2Ja\n"},
	{"progress", "10 %\r50 %\rdone\r\nnext\r", "done\nnext\n"},
	{"no text", "\xff\u202ea", "\ufffd\ufffda\n"},
}

// inPieces filters text that arrives so many bytes at a time.
func inPieces(text string, size int, colour, flush bool) string {
	f := filter{colour: colour}
	var out strings.Builder
	for ; text != ""; text = text[min(size, len(text)):] {
		out.WriteString(f.lines([]byte(text[:min(size, len(text))])))
		if flush {
			out.WriteString(f.flush())
		}
	}
	return out.String() + f.end()
}

var colours = regexp.MustCompile("\x1b\\[[0-9;:]*m")

func TestOnlyColoursStay(t *testing.T) {
	for _, c := range outputs {
		for size := 1; size <= len(c.in); size++ {
			if got := inPieces(c.in, size, true, false); got != c.want {
				t.Fatalf("%s, in pieces of %d: %q, want %q", c.name, size, got, c.want)
			}
		}
		if got, want := inPieces(c.in, 1, false, false), colours.ReplaceAllString(c.want, ""); got != want {
			t.Errorf("%s, without colours: %q, want %q", c.name, got, want)
		}
	}
}

func TestUnfinishedLinesAreFlushed(t *testing.T) {
	f := filter{colour: true}
	for _, step := range [][2]string{{"\x1b[32m.", "\x1b[32m.\x1b[0m"}, {".\x1b[m", "\x1b[32m.\x1b[m"}, {"\r", ""}, {"new", "\nnew"}} {
		if got := f.lines([]byte(step[0])) + f.flush(); got != step[1] {
			t.Errorf("after %q: %q, want %q", step[0], got, step[1])
		}
	}
	if got := f.end(); got != "\n" {
		t.Errorf("it ends with %q", got)
	}
}

func TestFilterHasBounds(t *testing.T) {
	for _, text := range []string{"a", "\x1b[31m", "1"} {
		f := filter{colour: true}
		f.lines([]byte("a\x1b[" + strings.Repeat(text, 3*maxLineBytes)))
		if n := len(f.line) + len(f.pen) + len(f.parameters); n > maxLineBytes+1024 {
			t.Errorf("it keeps %d bytes of many %q", n, text)
		}
	}
}

func FuzzFilter(f *testing.F) {
	for _, c := range outputs {
		f.Add(c.in, uint8(1), false)
		f.Add(c.in, uint8(3), true)
	}
	resets := regexp.MustCompile("^\x1b\\[0*m$")
	f.Fuzz(func(t *testing.T, in string, size uint8, flush bool) {
		out := inPieces(in, int(size)+1, true, flush)
		text := colours.ReplaceAllString(out, "")
		if !utf8.ValidString(text) || strings.ContainsFunc(text, func(r rune) bool { return unicode.IsControl(r) && r != '\n' && r != '\t' }) {
			t.Fatalf("%q has more than text and colours", out)
		}
		for line := range strings.Lines(out) {
			if all := colours.FindAllString(line, -1); !strings.HasSuffix(line, "\n") || len(all) > 0 && !resets.MatchString(all[len(all)-1]) {
				t.Fatalf("%q leaves its line or a colour open", line)
			}
		}
		if whole := inPieces(in, len(in), true, false); !flush && out != whole {
			t.Fatalf("%q in pieces, and %q at once", out, whole)
		}
		if plain := inPieces(in, int(size)+1, false, flush); len(in) < maxLineBytes/maxPenBytes && plain != text {
			t.Fatalf("%q without colours, and %q with them", plain, out)
		}
	})
}
