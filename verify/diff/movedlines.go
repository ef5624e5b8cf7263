package diff

import (
	"fmt"
	"slices"
	"strings"
)

// partlyMoved reports that most lines of two texts are the same, but in another order. It returns
// the lines that only one side has, to be explained separately. ok is false if the common lines
// have the same order.
func (s *session) partlyMoved(fs *findings, n int, x, y []string) (rest []hunk, ok bool) {
	count := make(map[string][2]int, len(x))
	for i, side := range [][]string{x, y} {
		for _, l := range side {
			c := count[trimListItem(l)]
			c[i]++
			count[trimListItem(l)] = c
		}
	}
	// Lines such as "}" occur often. Only lines that occur once show an order.
	alone := func(lines []string) (out []string) {
		for _, l := range lines {
			if l = trimListItem(l); count[l] == [2]int{1, 1} && strings.ContainsFunc(l, letterOrDigit) {
				out = append(out, l)
			}
		}
		return out
	}
	a, b := alone(x), alone(y)
	if len(a) < 2 || 2*len(a) < max(len(x), len(y)) || slices.Equal(a, b) {
		return nil, false
	}
	fs.add(orderOf(n, x, y, a, b))
	left := func(lines []string, other int) (out []int) {
		seen := make(map[string]int)
		for i, l := range lines {
			l = trimListItem(l)
			if seen[l]++; seen[l] > count[l][other] {
				out = append(out, i)
			}
		}
		return out
	}
	return s.pairSimilarLines(n, x, y, left(x, 1), left(y, 0)), true
}

// trimListItem removes surrounding white space and a trailing comma from a line, because both depend on the line's position
// in a list.
func trimListItem(l string) string { return strings.TrimSuffix(strings.TrimSpace(l), ",") }

// trimLineEnd removes trailing white space and a trailing comma from a line. The last line of a list has no comma.
func trimLineEnd(l string) string { return strings.TrimSuffix(strings.TrimRight(l, " \t\r\n"), ",") }

func letterOrDigit(r rune) bool {
	return r >= 0x80 || wordByte(byte(r)) && !strings.ContainsRune("_-.", r)
}

// pairSimilarLines pairs the lines x[i] and y[j] that are equal except for dates. It pairs the remaining lines by position.
func (s *session) pairSimilarLines(n int, x, y []string, i, j []int) (out []hunk) {
	if len(i) <= maxPairs && len(j) <= maxPairs {
		of := make(map[string]int, len(j))
		for _, q := range j {
			of[s.withoutDates(y[q])] = q
		}
		i = slices.DeleteFunc(i, func(p int) bool {
			like := s.withoutDates(x[p])
			q, ok := of[like]
			if ok {
				delete(of, like)
				a, b := trimLineEnd(x[p]), trimLineEnd(y[q])
				out = append(out, hunk{line: n + p + 1, a: &a, b: &b})
				j = slices.DeleteFunc(j, func(other int) bool { return other == q })
			}
			return ok
		})
	}
	for k := range max(len(i), len(j)) {
		var h hunk
		if k < len(j) {
			h.line, h.b = n+j[k]+1, &y[j[k]]
		}
		if k < len(i) {
			h.line, h.a = n+i[k]+1, &x[i[k]]
		}
		out = append(out, h)
	}
	return out
}

func (s *session) withoutDates(l string) string {
	if len(l) > maxPairBytes || s.judged > maxJudgedBytes || s.ctx.Err() != nil {
		return trimListItem(l)
	}
	s.judged += len(l)
	m := masked{text: l}
	for i := range dateMasks {
		m.remove(&dateMasks[i])
	}
	return trimListItem(m.text)
}

// orderOf returns a finding which says that a and b have the same lines in a different order. The finding names the
// reason, such as another locale, if the lines reveal one. The lines a are taken from x, and the lines b from y. Both x
// and y begin at line n+1 of their files.
func orderOf(n int, x, y, a, b []string) Finding {
	first := 0
	for a[first] == b[first] {
		first++
	}
	f := Finding{Cause: Ordering, Where: fmt.Sprintf("lines %d to %d", n+1, n+max(len(x), len(y))), A: Quote(a[first]), B: Quote(b[first]),
		Note: fmt.Sprintf("the same %d lines in another order", len(a))}
	switch note := collation(a, b); {
	case note != "":
		f.Cause, f.Note = Locale, f.Note+"; "+note
	case interleaved(a, b):
		f.Cause, f.Note = Parallelism, f.Note+"; the lines of each job are in order, but the jobs interleave differently"
	}
	return f
}
