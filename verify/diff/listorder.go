package diff

import (
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
)

// sameParts returns a note if two texts differ only in the order of the items in their lists, and "" otherwise. That
// happens when a set or a dictionary is printed twice. Other reorderings do not count, such as swapped operands of a
// command or a value under another key.
func sameParts(a, b string) string {
	if len(a) > maxTokensBytes || len(b) > maxTokensBytes || len(a) != len(b) {
		return ""
	}
	x, n, okA := inOneOrder(a)
	y, _, okB := inOneOrder(b)
	if !okA || !okB || x != y {
		return ""
	}
	return partsMoved(n)
}

func partsMoved(n int) string {
	return "the same " + decimal(int64(n)) + " parts in another order, as in a listing of a set, a hash table or a directory"
}

// inOneOrder returns a text with the parts of all its lists sorted, and the number of parts in the
// longest list. ok is false if brackets or quotes do not match.
func inOneOrder(text string) (sorted string, maximum int, ok bool) {
	p := &partsReader{text: text}
	parts, ok := p.list(0, 0)
	return strings.Join(parts, ","), p.maximum, ok && p.at == len(text)
}

// partsReader reads a text with lists in brackets.
type partsReader struct {
	text    string
	at      int
	maximum int
}

// list reads up to the closing bracket, and returns the parts between the commas.
func (p *partsReader) list(closing byte, depth int) (parts []string, ok bool) {
	var part strings.Builder
	for ; p.at < len(p.text); p.at++ {
		switch c := p.text[p.at]; {
		case c == closing && closing != 0:
			return append(parts, part.String()), true
		case c == ',':
			parts = append(parts, part.String())
			part.Reset()
		case c == '"', c == '\'' && (p.at == 0 || !wordByte(p.text[p.at-1])):
			end := quoteEnd(p.text, p.at)
			if end < 0 {
				return nil, false
			}
			part.WriteString(p.text[p.at:end])
			p.at = end - 1
		case c == '(' || c == '[' || c == '{':
			inner, ok := p.bracket(c, depth)
			if !ok {
				return nil, false
			}
			part.WriteString(inner)
		case c == ')' || c == ']' || c == '}':
			return nil, false
		default:
			part.WriteByte(c)
		}
	}
	return append(parts, part.String()), closing == 0
}

// bracket reads a pair of brackets. p.at is at the opening one before the call, and at the closing
// one after it.
func (p *partsReader) bracket(open byte, depth int) (string, bool) {
	if depth >= maxPartsDepth {
		return "", false
	}
	closing := map[byte]byte{'(': ')', '[': ']', '{': '}'}[open]
	from := p.at
	p.at++
	parts, ok := p.list(closing, depth+1)
	if !ok {
		return "", false
	}
	raw, separator := p.text[from+1:p.at], ","
	before := p.text[:from]
	index := before != "" && (wordByte(before[len(before)-1]) || strings.ContainsAny(before[len(before)-1:], ")]")) && !strings.HasSuffix(before, "map")
	switch {
	case open == '(' || index || strings.ContainsAny(raw, ";\n"): // arguments, an index, code
	case len(parts) > 1:
		for i := range parts {
			parts[i] = strings.TrimSpace(parts[i])
		}
		p.sort(parts)
	case open == '[' && plainWords.MatchString(raw):
		parts, separator = strings.Split(raw, " "), " "
		p.sort(parts)
	}
	return string(open) + strings.Join(parts, separator) + string(closing), true
}

// plainWords matches a list without commas, as Go's fmt prints it. It does not match a shell's test command, which has
// spaces directly inside its brackets.
var plainWords = lazyregexp.New(`^[\w./@+][^\s=;|&$<>(){}\[\]]*(?: [\w./@+][^\s=;|&$<>(){}\[\]]*)+$`)

func (p *partsReader) sort(parts []string) {
	p.maximum = max(p.maximum, len(parts))
	slices.Sort(parts)
}

// quoteEnd returns the end of the string that begins at a quote, or -1.
func quoteEnd(text string, at int) int {
	for i := at + 1; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case text[at]:
			return i + 1
		}
	}
	return -1
}

// sameLinesOfAList reports whether two runs of lines are the items of the same list in different orders. It allows for
// the last item having no comma.
func sameLinesOfAList(a, b []string) bool {
	parts := func(lines []string) (out []string, ok bool) {
		for _, l := range lines {
			text, _, ok := inOneOrder(strings.TrimSuffix(strings.Trim(l, " \t"), ","))
			if !ok {
				return nil, false
			}
			out = append(out, text)
		}
		return out, true
	}
	x, okA := parts(a)
	y, okB := parts(b)
	if !okA || !okB || slices.Equal(x, y) {
		return false
	}
	slices.Sort(x)
	slices.Sort(y)
	return slices.Equal(x, y)
}
