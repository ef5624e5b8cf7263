package window

import (
	"bytes"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"gavel/internal/base/errorlines"
)

// excerpt is a writer that keeps as much of a text as one page shows: the lines from a number on, or
// else the last ones. With a Query it keeps only lines that have it, in any case of letters.
type excerpt struct {
	Query string
	Path  string // of the file, for links; empty for a log
	from  int

	Lines          []textLine
	Total, Matches int
	Next           int // the first line that had no room, or 0

	errors errorlines.Finder // of a log
	sought string            // Query, folded
	pen    pen
	rest   []byte // the line that has not ended yet
	bytes  int    // of Lines
}

type textLine struct {
	Number int
	Spans  []span
	Cut    bool
	bytes  int // as HTML, at most
}

// Write implements io.Writer.
func (e *excerpt) Write(p []byte) (int, error) {
	if e.Path == "" {
		_, _ = e.errors.Write(p) // never fails
	}
	for line := range bytes.Lines(p) {
		line, ended := bytes.CutSuffix(line, []byte("\n"))
		e.rest = append(e.rest, line[:min(len(line), maxLineBytes-len(e.rest))]...)
		if ended {
			e.endLine()
		}
	}
	return len(p), nil
}

// Cause returns the error of a log that has ended, with its context. It is nil if the log is short or shows none.
func (e *excerpt) Cause() [][]span {
	if lines := e.errors.Lines(); e.Total > errorlines.MaxLines && slices.ContainsFunc(lines, errorlines.IsError) {
		return snippet(lines)
	}
	return nil
}

// SoFar returns the excerpt as if the text ended here.
func (e *excerpt) SoFar() *excerpt {
	whole := *e
	whole.Lines = slices.Clone(e.Lines)
	if len(e.rest) > 0 {
		whole.endLine()
	}
	return &whole
}

func (e *excerpt) endLine() {
	e.Total++
	l := textLine{Number: e.Total, Cut: len(e.rest) == maxLineBytes, bytes: lineMarkupBytes + 5*len(e.Path)}
	spans := e.pen.paint(string(e.rest))
	e.rest = e.rest[:0]
	if e.Query != "" {
		if spans = e.find(spans); spans == nil {
			return
		}
		e.Matches++
	}
	if l.Number < e.from || e.Next != 0 {
		return
	}
	l.fill(spans)
	for len(e.Lines) == maxExcerptLines || len(e.Lines) > 0 && e.bytes+l.bytes > maxExcerptBytes {
		if e.from > 0 || e.Query != "" {
			e.Next = l.Number
			return
		}
		e.bytes, e.Lines = e.bytes-e.Lines[0].bytes, e.Lines[1:]
	}
	e.bytes, e.Lines = e.bytes+l.bytes, append(e.Lines, l)
}

// find returns a line with marks in place of its colours, or nil if it does not have the query.
func (e *excerpt) find(spans []span) (marked []span) {
	if e.sought == "" {
		e.sought = folded(visible(e.Query))
	}
	var plain strings.Builder
	for _, s := range spans {
		plain.WriteString(s.Text)
	}
	text := plain.String()
	for rest := folded(text); ; {
		from := strings.Index(rest, e.sought)
		if from < 0 {
			break
		}
		to := from + len(e.sought)
		marked, text, rest = append(marked, span{Text: text[:from]}, span{Text: text[from:to], Found: true}), text[to:], rest[to:]
	}
	if marked == nil {
		return nil
	}
	return append(marked, span{Text: text})
}

// folded returns valid UTF-8 in lower case. A letter stays if that would change its length, so that every
// character keeps its place.
func folded(text string) string {
	return strings.Map(func(r rune) rune {
		if lower := unicode.ToLower(unicode.ToUpper(r)); utf8.RuneLen(lower) == utf8.RuneLen(r) {
			return lower
		}
		return r
	}, text)
}

// What parts/excerpt.html writes around a line and around a span, at most.
const lineMarkupBytes, spanMarkupBytes = 110, 28

// fill takes as many spans as a line has room for.
func (l *textLine) fill(spans []span) {
	limit := l.bytes + maxShownLineBytes
	for _, s := range spans {
		l.bytes += spanMarkupBytes
		for l.bytes+htmlBytes(s.Text) > limit && s.Text != "" {
			s.Text, l.Cut, spans = strings.ToValidUTF8(s.Text[:len(s.Text)*3/4], ""), true, nil
		}
		l.Spans, l.bytes = append(l.Spans, s), l.bytes+htmlBytes(s.Text)
		if spans == nil {
			return
		}
	}
}

// htmlBytes is the length of a text after html/template has escaped it, at most.
func htmlBytes(text string) int {
	n := len(text)
	for i := range len(text) {
		switch text[i] {
		case '<', '>', '&', '"', '\'', '+':
			n += 4
		}
	}
	return n
}

// linesBefore is how many lines a link to a line shows above it.
const linesBefore = 5

// LinkTo is the address of a line. It stays good while the text grows.
func (e *excerpt) LinkTo(line int) string {
	return fmt.Sprintf("%s#L%d", e.address(line-linesBefore, ""), line)
}

// Earlier is the address of the lines before these; it is empty if there are none.
func (e *excerpt) Earlier() string {
	if e.Query != "" || len(e.Lines) == 0 || e.Lines[0].Number == 1 {
		return ""
	}
	return e.address(e.Lines[0].Number-max(len(e.Lines), linesBefore), "") + "#text"
}

// Later is the address of the lines from Next on.
func (e *excerpt) Later() string { return e.address(e.Next, e.Query) + "#text" }

// Start is the address of the first lines.
func (e *excerpt) Start() string { return e.address(1, "") + "#text" }

// Follows reports whether the excerpt is the text's end.
func (e *excerpt) Follows() bool { return e.from == 0 && e.Query == "" }

func (e *excerpt) address(from int, query string) string {
	values := url.Values{"from": {strconv.Itoa(max(1, from))}}
	if e.Path != "" {
		values.Set("path", e.Path)
	}
	if query != "" {
		values.Set("q", query)
	}
	return "?" + values.Encode()
}
