package webui

import (
	"bytes"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"gavel/internal/base/lastlogerrors"
)

// excerpt is a writer that keeps as much of a text as one page shows: the lines from a given line number on, or else
// the last lines. If Query is set, it keeps only the lines that contain Query, ignoring case.
type excerpt struct {
	Query string
	Path  string // of the file, for links; empty for a log
	from  int
	// passed is true for the log of a build that has passed. Nobody is shown its errors, so they are not searched for.
	passed bool

	Lines          []textLine
	Total, Matches int
	Next           int // the first line that had no room, or 0

	errors lastlogerrors.Finder // of a log
	sought string               // Query, folded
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
	if e.Path == "" && !e.passed {
		_, _ = e.errors.Write(p) // never fails
	}
	last := e.Total + bytes.Count(p, []byte("\n"))
	for line := range bytes.Lines(p) {
		line, ended := bytes.CutSuffix(line, []byte("\n"))
		e.rest = append(e.rest, line[:min(len(line), maxLineBytes-len(e.rest))]...)
		switch {
		case !ended:
		case e.needs(e.Total+1, last):
			e.endLine()
		default:
			e.skipLine()
		}
	}
	return len(p), nil
}

// needs reports whether a line must be searched or may be shown, if the text goes on at least to the line `last`.
func (e *excerpt) needs(line, last int) bool {
	if e.Follows() {
		return line > last-maxExcerptLines
	}
	return e.Query != "" || line >= e.from && e.Next == 0
}

// skipLine counts a line that is not shown. The line's colours stay in force for later lines.
func (e *excerpt) skipLine() {
	e.Total++
	if bytes.IndexByte(e.rest, '\x1b') >= 0 {
		e.pen.paint(string(e.rest))
	}
	e.rest = e.rest[:0]
	if e.Follows() { // the shown lines must have no gap
		e.Lines, e.bytes = e.Lines[:0], 0
	}
}

// Cause returns the lines of a finished log that show its error, with their context. It returns nil if the log is short
// or shows no error.
func (e *excerpt) Cause() [][]span {
	if lines := e.errors.Lines(); e.Total > lastlogerrors.MaxLines && slices.ContainsFunc(lines, lastlogerrors.IsError) {
		return snippet(lines)
	}
	return nil
}

// SoFar returns a copy of the excerpt that includes the unfinished last line, as if the text ended here.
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
		if spans = e.highlightMatches(spans); spans == nil {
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

// highlightMatches returns a line's spans with the matches of the query highlighted, and without colours. It returns nil if the
// line does not contain the query.
func (e *excerpt) highlightMatches(spans []span) (marked []span) {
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

// folded converts valid UTF-8 to lower case. It leaves a letter unchanged if its length in bytes would change, so that
// every character keeps its offset.
func folded(text string) string {
	return strings.Map(func(r rune) rune {
		if lower := unicode.ToLower(unicode.ToUpper(r)); utf8.RuneLen(lower) == utf8.RuneLen(r) {
			return lower
		}
		return r
	}, text)
}

// lineMarkupBytes and spanMarkupBytes are the maximum sizes of the HTML that parts/excerpt.html writes around a line
// and around a span.
const lineMarkupBytes, spanMarkupBytes = 110, 28

// fill adds spans to the line until it reaches the size limit maxShownLineBytes, and cuts off the rest.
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

// htmlBytes returns an upper bound on the length of text after html/template has escaped it.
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

// linesBefore is the number of context lines that a link to a line shows above that line.
const linesBefore = 5

// LinkTo returns the URL of a line. The URL stays valid while the text grows.
func (e *excerpt) LinkTo(line int) string {
	return fmt.Sprintf("%s#L%d", e.address(line-linesBefore, ""), line)
}

// Earlier returns the URL of the lines before this excerpt, or "" if there are none.
func (e *excerpt) Earlier() string {
	if e.Query != "" || len(e.Lines) == 0 || e.Lines[0].Number == 1 {
		return ""
	}
	return e.address(e.Lines[0].Number-max(len(e.Lines), linesBefore), "") + "#text"
}

// Later returns the URL of the lines after this excerpt, which begin at line e.Next.
func (e *excerpt) Later() string { return e.address(e.Next, e.Query) + "#text" }

// Start returns the URL of the text's first lines.
func (e *excerpt) Start() string { return e.address(1, "") + "#text" }

// Follows reports whether the excerpt shows the end of the text, and so follows the text as it grows.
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
