package webui

import (
	"strconv"
	"strings"
	"unicode"

	"gavel/internal/base/lazyregexp"
)

// pen is a terminal's current text style: its colour, and whether it is bold.
type pen struct {
	colour string // one of inks, or empty
	bold   bool
}

// inks are the CSS classes of a terminal's colours. Bits 0 to 2 of the index are red, green and blue.
var inks = [8]string{"k0", "k1", "k2", "k3", "k4", "k5", "k6", "k7"}

// span is a piece of text in a single style.
type span struct {
	Text, Class string
	Found       bool // the reader has searched for it
}

// escapes matches the escape sequences of ECMA-48: control sequences, operating system commands, and all others.
var escapes = lazyregexp.New(`\x1b(?:\[[0-?]*[ -/]*[@-~]?|\][^\a\x1b]*\a?|[ -/]*[0-~]?)`)

// paint splits a line into spans by its colour codes, and drops all other escape sequences. Text after a carriage
// return replaces the line, so a progress bar shows its last state.
func (p *pen) paint(line string) (spans []span) {
	returned := false
	write := func(text string) {
		class := p.colour
		if p.bold {
			class = strings.TrimSpace(class + " kb")
		}
		for i, part := range strings.Split(text, "\r") {
			returned = returned || i > 0
			if part == "" {
				continue
			}
			if returned {
				spans, returned = nil, false
			}
			spans = append(spans, span{Text: visible(part), Class: class})
		}
	}
	if !strings.Contains(line, "\x1b") { // most lines need no regular expression
		write(line)
		return spans
	}
	at := 0
	for _, m := range escapes.FindAllStringIndex(line, -1) {
		write(line[at:m[0]])
		if code, ok := strings.CutPrefix(line[m[0]:m[1]], "\x1b["); ok && strings.HasSuffix(code, "m") {
			p.set(code[:len(code)-1])
		}
		at = m[1]
	}
	write(line[at:])
	return spans
}

// set applies the parameters of an SGR (select graphic rendition) escape sequence. It ignores background colours, and
// maps every colour to the nearest of the eight in `inks`, so that no text can be made invisible.
func (p *pen) set(parameters string) {
	var codes []int
	for field := range strings.SplitSeq(parameters, ";") {
		n, _ := strconv.ParseUint(field, 10, 8) // an empty one is 0
		codes = append(codes, int(n))
	}
	for len(codes) > 0 {
		n := codes[0]
		codes = codes[1:]
		switch {
		case n == 0:
			*p = pen{}
		case n == 1 || n == 22:
			p.bold = n == 1
		case n >= 30 && n <= 37, n >= 90 && n <= 97:
			p.colour = inks[n%10]
		case n == 39:
			p.colour = ""
		case n == 38 || n == 48:
			var ink string
			ink, codes = nearestInk(codes)
			if n == 38 {
				p.colour = ink
			}
		}
	}
}

// nearestInk parses an extended colour, 5;INDEX or 2;RED;GREEN;BLUE. It returns the CSS class of the nearest of the
// eight basic colours, and the remaining parameters.
func nearestInk(c []int) (ink string, rest []int) {
	switch {
	case len(c) >= 4 && c[0] == 2:
		return inks[c[1]/128|c[2]/128<<1|c[3]/128<<2], c[4:]
	case len(c) < 2 || c[0] != 5:
		return "", nil
	case c[1] < 16:
		return inks[c[1]%8], c[2:]
	case c[1] < 232: // a cube of 6 × 6 × 6
		n := c[1] - 16
		return inks[n/36/3|n/6%6/3<<1|n%6/3<<2], c[2:]
	}
	return inks[0], c[2:] // greys
}

// visible makes text safe to show. It replaces invalid UTF-8, control characters, and characters that reorder text.
func visible(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) && r != '\t' && r != '\n' || r > unicode.MaxASCII && unicode.Is(unicode.Bidi_Control, r) {
			return unicode.ReplacementChar
		}
		return r
	}, text)
}
