package diff

import (
	"path"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
)

// judge adds findings that explain why two texts differ. It removes anything that looks like a time from both texts,
// then anything that looks like a path, and so on, until the rest is equal. The removed parts that differ reveal the
// causes. where names the texts' location, and may hint at the cause too, as "user" or "host" does.
func (s *session) judge(fs *findings, where, a, b string) {
	if len(a) > maxPairBytes || len(b) > maxPairBytes {
		if s.judgeOrder(fs, where, a, b) {
			return
		}
		a, b = clipPair(a, b)
	}
	if c, note, ok := s.causeByKnownName(a, b); ok {
		fs.add(Finding{Cause: c, Where: where, A: quoteValue(a), B: quoteValue(b), Note: note})
		return
	}
	if s.judgeOrder(fs, where, a, b) {
		return
	}
	switch {
	case compilerVersion.MatchString(a) && compilerVersion.MatchString(b):
		fs.add(Finding{Cause: Toolchain, Where: where, A: Quote(a), B: Quote(b), Note: "a compiler names itself"})
		return
	case isTarget(where) && path.Base(a) != path.Base(b):
		fs.add(Finding{Cause: Unknown, Where: where, A: Quote(a), B: Quote(b)})
		return
	}
	a, b = nearPair(a, b)
	x, y, found := s.unmask(where, a, b)
	addAll(fs, found)
	if x != y {
		fs.add(s.remainder(where, x, y))
	}
}

// judgeOrder adds a finding and returns true if two texts differ only in the order of their parts.
func (s *session) judgeOrder(fs *findings, where, a, b string) bool {
	note := sameParts(a, b)
	if note != "" {
		fs.add(Finding{Cause: Ordering, Where: where, A: Quote(a), B: Quote(b), Note: note})
	}
	return note != ""
}

// compilerVersion matches the name that a compiler or linker writes into its output.
var compilerVersion = lazyregexp.New(`^(?:GCC: \(|clang version |rustc version |Linker: |(?:[A-Z]\w+ )?clang version )`)

// linkTarget is the name of the header field that contains a link's target. If the target's last element differs, the
// link points to a different file.
const linkTarget = "target of the link"

func isTarget(where string) bool { return strings.HasPrefix(where, linkTarget) }

// unmask applies the masks to two texts, one after another, until the texts are equal. It returns the remaining texts,
// and a finding for each mask whose removed parts differ.
func (s *session) unmask(where, a, b string) (restA, restB string, found findings) {
	s.judged += len(a) + len(b)
	x, y := masked{text: a}, masked{text: b}
	for i := range masks {
		m := &masks[i]
		beforeX, beforeY := x.text, y.text
		x.remove(m)
		y.remove(m)
		f, ok := m.finding(where, x.taken, y.taken)
		if !ok { // equal, or no evidence: leave it for other masks
			x.text, y.text = beforeX, beforeY
			continue
		}
		found = append(found, f)
		if x.text == y.text {
			break
		}
	}
	return x.text, y.text, found
}

// remainder returns the finding for a difference that remains after all masks were applied.
func (s *session) remainder(where, a, b string) Finding {
	f := Finding{Cause: Unknown, Where: where}
	if note := sameParts(a, b); note != "" {
		f.Cause, f.Note = Ordering, note
	} else if c, note, ok := s.causeByKeyword(a, b); ok {
		f.Cause, f.Note = c, note
	}
	f.A, f.B = quoteAround(a, b), quoteAround(b, a)
	return f
}

func addAll(fs *findings, more findings) {
	for _, f := range more {
		fs.add(f)
	}
}

// clipPair shortens two texts to the surroundings of their first difference.
func clipPair(a, b string) (string, string) {
	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	from := max(0, n-maxPairBytes/4)
	m := 0
	for m < len(a)-n && m < len(b)-n && a[len(a)-1-m] == b[len(b)-1-m] {
		m++
	}
	cut := func(s string) string {
		return s[from:min(len(s), from+maxPairBytes, len(s)-m+maxPairBytes/4)]
	}
	return cut(a), cut(b)
}

// nearPair trims two long texts to the surroundings of their difference. If the difference is long, it returns the
// texts unchanged.
func nearPair(a, b string) (string, string) {
	const near = 2 * aroundBytes
	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	m := 0
	for m < len(a)-n && m < len(b)-n && a[len(a)-1-m] == b[len(b)-1-m] {
		m++
	}
	if max(len(a), len(b))-n-m > near {
		return a, b
	}
	from := max(0, n-near)
	if space := strings.LastIndexByte(a[:from], ' '); from-space < near { // keep whole words
		from = space + 1
	}
	after := max(0, m-near)
	return a[from : len(a)-after], b[from : len(b)-after]
}

// masked is a text from which a mask has removed values such as dates or paths.
type masked struct {
	text  string
	taken []string // removed by the last mask
}

// elided is the placeholder for a removed value. It never occurs in input that is treated as text, and no mask matches
// it.
const elided = "\x00"

// remove replaces every match of the mask in m.text by a placeholder, and stores the matches in m.taken. If the pattern
// has a group, only the group is replaced.
func (m *masked) remove(by *mask) {
	m.taken = nil
	var out strings.Builder
	last := 0
	var places [][]int
	if by.spelled {
		places = findDates(by.pattern, m.text)
	} else {
		places = by.pattern.FindAllStringSubmatchIndex(m.text, -1)
	}
	for _, at := range places {
		from, to := at[0], at[1]
		if len(at) > 2 && at[2] >= 0 {
			from, to = at[2], at[3]
		}
		found := m.text[from:to]
		if by.holds != nil && !by.holds(found) || by.fits != nil && !by.fits(m.text[max(0, from-aroundBytes):from], found, m.text[to:min(len(m.text), to+aroundBytes)]) {
			continue
		}
		m.taken = append(m.taken, found)
		out.WriteString(m.text[last:from])
		out.WriteString(elided)
		last = to
	}
	if last > 0 {
		m.text = out.String() + m.text[last:]
	}
}

// finding returns a finding for the first pair of removed values that differ and are evidence of a cause. ok is false
// if the sides have different numbers of values, because the values then cannot be paired. It is also false if both
// sides have the same values, in any order.
func (m *mask) finding(where string, x, y []string) (f Finding, ok bool) {
	if len(x) != len(y) || slices.Equal(slices.Sorted(slices.Values(x)), slices.Sorted(slices.Values(y))) {
		return f, false
	}
	for i, a := range x {
		b := y[i]
		if a == b {
			continue
		}
		c := m.cause
		if m.judge != nil {
			c = m.judge(a, b)
		}
		if c == "" {
			continue
		}
		f = Finding{Cause: c, Where: where, A: quoteValue(a), B: quoteValue(b), Note: m.note}
		if m.remark != nil {
			if r := m.remark(a, b); r != "" {
				f.Note += "; " + r
			}
		}
		return f, true
	}
	return f, false
}

// quoteAround quotes the part of a that differs from b, with some text before it.
func quoteAround(a, b string) string {
	a, b = strings.ReplaceAll(a, elided, "…"), strings.ReplaceAll(b, elided, "…")
	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	const before = 24
	if n <= before || len(a) <= maxQuotedBytes {
		return Quote(a)
	}
	return "…" + Quote(a[n-before:])
}
