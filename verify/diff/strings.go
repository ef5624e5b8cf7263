package diff

import (
	"fmt"
	"math"
	"slices"

	"gavel/internal/base/plural"
)

func printableByte(c byte) bool { return c >= 0x20 && c < 0x7f || c == '\t' }

// words lists the printable strings in bytes, as strings(1) does.
func words(b []byte) []string {
	var out []string
	for i := 0; i < len(b); {
		if !printableByte(b[i]) {
			i++
			continue
		}
		from := i
		for i < len(b) && printableByte(b[i]) {
			i++
		}
		if i-from >= minWordBytes {
			out = append(out, string(b[from:i]))
		}
	}
	return out
}

// dense reports whether b has the high entropy of compressed or random data, in which apparent strings are
// coincidences. Programs and their tables have only about six bits of entropy per byte.
func dense(b []byte) bool {
	if len(b) < minDenseBytes {
		return false
	}
	var count [256]int
	for _, c := range b {
		count[c]++
	}
	bits := 0.0
	for _, n := range count {
		if n > 0 {
			p := float64(n) / float64(len(b))
			bits -= p * math.Log2(p)
		}
	}
	return bits > denseBits
}

// withoutWords returns the bytes that are not part of any printable string.
func withoutWords(b []byte) []byte {
	out := make([]byte, 0, len(b))
	run := 0
	for i := 0; i <= len(b); i++ {
		if i < len(b) && printableByte(b[i]) {
			run++
			continue
		}
		if run < minWordBytes {
			out = append(out, b[i-run:i]...)
		}
		run = 0
		if i < len(b) {
			out = append(out, b[i])
		}
	}
	return out
}

// stringsReordered reports whether x and y contain the same strings in a different order. If so, it adds a finding.
func stringsReordered(fs *findings, x, y []string) bool {
	if len(x) < 2 || len(x) != len(y) || slices.Equal(x, y) {
		return false
	}
	var first int
	for first = 0; x[first] == y[first]; first++ {
	}
	a, b := x[first], y[first]
	x, y = slices.Clone(x), slices.Clone(y)
	slices.Sort(x)
	slices.Sort(y)
	if !slices.Equal(x, y) {
		return false
	}
	fs.add(Finding{Cause: Ordering, Where: "order of strings", A: Quote(a), B: Quote(b),
		Note: fmt.Sprintf("the same %d strings in another order, as of a set, a hash table or a directory", len(x))})
	return true
}

// compareStrings pairs the strings that only one side has, and adds a finding for each pair with a known cause. lost is a
// finding about the strings without a cause, or nil if there are none.
func (s *session) compareStrings(fs *findings, onlyA, onlyB []string) (lost *Finding, err error) {
	if len(onlyA) != len(onlyB) || len(onlyA) > maxPairs {
		f := Finding{Cause: Unknown, Where: "strings", Note: fmt.Sprintf("%s on the first side only, %d on the second", plural.Of(len(onlyA), "string is", "strings are"), len(onlyB))}
		if len(onlyA) > 0 {
			f.A = Quote(onlyA[0])
		}
		if len(onlyB) > 0 {
			f.B = Quote(onlyB[0])
		}
		lost = &f
	}
	for i := 0; i < min(len(onlyA), len(onlyB), maxPairs); i++ {
		if i%100 == 0 && s.ctx.Err() != nil {
			return nil, s.ctx.Err()
		}
		if s.judged > maxJudgedBytes {
			lost = &Finding{Cause: Unknown, Where: "strings", Note: "no cause was looked for in all strings that differ"}
			break
		}
		var judged findings
		s.judgeBinary(&judged, "a string", onlyA[i], onlyB[i])
		// A string without a cause may be code that looks like text.
		for _, f := range judged {
			if f.known() {
				fs.add(f)
			} else if lost == nil {
				lost = &f
			}
		}
	}
	return lost, nil
}

// apartStrings returns the strings that a has more often than b, in order.
func apartStrings(a, b []string) (out []string) {
	count := make(map[string]int, len(b))
	for _, w := range b {
		count[w]++
	}
	for _, w := range a {
		if count[w] > 0 {
			count[w]--
			continue
		}
		out = append(out, w)
	}
	return out
}
