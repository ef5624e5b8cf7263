package ui

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// This file filters a build's output. Of its control sequences, only colours reach a terminal, and they are reset at
// the end of each line.

const (
	// maxLineBytes bounds the memory for a line. A longer line is broken.
	maxLineBytes = 64 << 10
	// maxParameterBytes limits the parameters of a terminal's control sequence. A longer sequence is dropped. The limit
	// leaves room for a style that sets three RGB colours.
	maxParameterBytes = 80
	// maxPenBytes limits the colour sequences that are repeated at the start of each line to restore the current colours.
	// The oldest are dropped.
	maxPenBytes = 256

	esc   = '\x1b'
	reset = "\x1b[0m"
)

// state is the filter's position within an ECMA-48 control sequence.
type state int

const (
	inText          state = iota
	afterEscape           // ESC
	inIntermediates       // ESC and bytes from space to /
	inControl             // CSI
	inString              // OSC, DCS, SOS, PM or APC
)

// filter turns a command's output into lines without control sequences. The output may be split anywhere. Text
// after a carriage return replaces its line, so a progress bar leaves only its last state.
type filter struct {
	colour bool // keep "select graphic rendition"

	state      state
	split      []byte // the first bytes of a character
	parameters []byte
	pen        string // the colours in force
	line       []byte
	inked      bool // line has the pen
	returned   bool // the next text replaces line
	begun      bool // flush has returned a part of the line
	done       []byte
}

// lines takes more output, and returns the lines that it completes.
func (f *filter) lines(p []byte) string {
	if len(f.split) > 0 {
		p = append(f.split, p...)
	}
	for len(p) > 0 && utf8.FullRune(p) {
		r, n := utf8.DecodeRune(p)
		if n == 1 && p[0] >= 0x80 && p[0] < 0xa0 {
			r = rune(p[0]) // a C1 control in eight bits
		}
		f.take(r)
		p = p[n:]
	}
	f.split = append([]byte(nil), p...)
	return f.collect()
}

// flush returns the unfinished line. The next text continues it.
func (f *filter) flush() string {
	f.begun = f.begun || len(f.line) > 0
	f.giveOut()
	return f.collect()
}

// end finishes the filtering of one command's output. It returns the last, incomplete line with a newline added, if
// there is one. The filter can then be used for another command.
func (f *filter) end() string {
	if f.begun || len(f.line) > 0 {
		f.endLine()
	}
	rest := f.collect()
	*f = filter{colour: f.colour}
	return rest
}

func (f *filter) collect() string {
	text := string(f.done)
	f.done = f.done[:0]
	return text
}

func (f *filter) take(r rune) {
	switch {
	case r == '\n': // it also ends a sequence, so that an open one cannot hide the rest of the log
		f.state = inText
		f.endLine()
	case r == esc:
		f.state = afterEscape
	case r >= 0x80 && r < 0xa0:
		f.introduce(r - 0x40)
	case r == '\x18' || r == '\x1a' || r == '\a' && f.state == inString: // CAN, SUB and BEL
		f.state = inText
	case f.state == inString:
	case f.state == inText || r < ' ' || r > '~':
		f.text(r)
	case f.state == inControl && r < '@':
		if len(f.parameters) <= maxParameterBytes {
			f.parameters = append(f.parameters, byte(r))
		}
	case f.state == inControl:
		f.state = inText
		if r == 'm' {
			f.paint(string(f.parameters))
		}
	case r < '0':
		f.state = inIntermediates
	case f.state == afterEscape:
		f.introduce(r)
	default:
		f.state = inText
	}
}

// introduce handles the character after ESC, which selects the kind of control sequence.
func (f *filter) introduce(r rune) {
	switch r {
	case '[':
		f.state, f.parameters = inControl, f.parameters[:0]
	case ']', 'P', 'X', '^', '_':
		f.state = inString
	default:
		f.state = inText
	}
}

func (f *filter) text(r rune) {
	f.returned = f.returned || r == '\r'
	if r != '\t' && unicode.IsControl(r) {
		return
	}
	if unicode.Is(unicode.Bidi_Control, r) {
		r = unicode.ReplacementChar
	}
	if f.returned {
		f.line, f.inked, f.returned = f.line[:0], false, false
		if f.begun {
			f.endLine() // what the terminal shows already stays
		}
	}
	if len(f.line) >= maxLineBytes {
		f.endLine()
	}
	if !f.inked {
		f.line, f.inked = append(f.line, f.pen...), true
	}
	f.state, f.line = inText, utf8.AppendRune(f.line, r)
}

// paint handles a control sequence that ends in m, which normally sets colours. It drops a sequence with non-numeric
// parameters, because that would set a terminal mode.
func (f *filter) paint(parameters string) {
	if !f.colour || len(parameters) > maxParameterBytes || strings.Trim(parameters, "0123456789;:") != "" {
		return
	}
	sequence := "\x1b[" + parameters + "m"
	if f.inked {
		f.line = append(f.line, sequence...)
	}
	if first, _, more := strings.Cut(parameters, ";"); strings.Trim(first, "0") == "" {
		f.pen = ""
		if !more {
			sequence = ""
		}
	}
	for f.pen += sequence; len(f.pen) > maxPenBytes; {
		_, f.pen, _ = strings.Cut(f.pen, "m")
	}
	if len(f.line) >= maxLineBytes {
		f.endLine()
	}
}

func (f *filter) giveOut() {
	f.done = append(f.done, f.line...)
	if f.inked && f.pen != "" {
		f.done = append(f.done, reset...)
	}
	f.line, f.inked = f.line[:0], false
}

func (f *filter) endLine() {
	f.giveOut()
	f.done, f.begun, f.returned = append(f.done, '\n'), false, false
}

// Plain returns a line of a command's output without any control sequence.
func Plain(line string) string {
	var f filter
	return strings.TrimSuffix(f.lines([]byte(line))+f.end(), "\n")
}
