package diff

import (
	"bytes"
	"fmt"
	"path"
	"strings"
	"unicode/utf8"

	"gavel/internal/base/plural"
)

// compareRaw explains the difference between two blobs without looking for members. Texts are compared by lines. Other data
// is compared by the strings and numbers in it.
func (s *session) compareRaw(d *Difference, a, b Blob, spans *spans) error {
	d.Range = &spans.Range
	text, err := s.bothText(a, b)
	if err != nil {
		return err
	}
	var fs findings
	var rawA, rawB []byte
	switch {
	case text:
		d.setFormat("text")
		if rawA, rawB, err = s.readAndCompareTexts(d, &fs, a, b); err != nil {
			return err
		}
	default:
		d.setFormat("bytes")
		if err := s.compareBinary(d, &fs, a, b, spans); err != nil {
			return err
		}
	}
	if oneByte := spans.Differing == 1 && spans.LengthA == spans.LengthB; oneByte && !fs.known() {
		f, err := s.oneByte(a, b, spans.Offset)
		if err != nil {
			return err
		}
		if findings(d.Findings).known() { // it cannot be unpacked, and here it was damaged
			f.Cause = Forged
		}
		fs = findings{f}
	}
	if len(fs) == 0 {
		fs = findings{{Cause: Unknown, Where: spans.Range.String()}}
	}
	d.Findings = append(d.Findings, fs...)
	if text {
		s.refs.saveListing(d, len(fs), rawA, rawB)
	}
	d.unread = !text && !fs.explained()
	return nil
}

func (d *Difference) setFormat(name string) {
	if d.Format == "" {
		d.Format = name
	}
}

// oneByte returns the finding for two blobs that differ in a single byte without a known cause. The cause is Unknown
// and not Forged, because a changed input may explain the byte.
func (s *session) oneByte(a, b Blob, at int64) (Finding, error) {
	start := max(0, at-contextBytes)
	x, err := s.slice(a, start, 2*contextBytes)
	if err != nil {
		return Finding{}, err
	}
	y, err := s.slice(b, at, 1)
	if err != nil {
		return Finding{}, err
	}
	f := Finding{Cause: Unknown, Where: fmt.Sprintf("byte %d", at), A: fmt.Sprintf("0x%02x", x[at-start]), B: fmt.Sprintf("0x%02x", y[0]),
		Note: "one byte differs, without a known cause"}
	if at >= contextBytes && dense(x) { // a header may come before
		f.Note = "one byte differs in data that looks compressed, encrypted or random: perhaps it was damaged"
	}
	if textAB, ok := aroundByte(x, int(at-start), y[0]); ok {
		f.A, f.B = textAB[0], textAB[1]
	}
	return f, nil
}

// aroundByte returns the surroundings of a byte on both sides, if they are text.
func aroundByte(x []byte, at int, other byte) (out [2]string, ok bool) {
	const around = 20
	from, to := max(0, at-around), min(len(x), at+around+1)
	for i, b := range []byte{x[at], other} {
		text := bytes.Clone(x[from:to])
		text[at-from] = b
		if !utf8.Valid(text) || bytes.ContainsFunc(text, func(r rune) bool { return r < ' ' && !strings.ContainsRune("\t\r\n", r) }) {
			return out, false
		}
		out[i] = Quote(string(text))
	}
	return out, true
}

// compareBinary explains the difference between two blobs that are not text. It examines the strings that only one side has.
// If both sides have the same length, it also examines the numbers outside of strings.
func (s *session) compareBinary(d *Difference, fs *findings, a, b Blob, spans *spans) error {
	x, y, err := s.window(a, b, &spans.Range)
	if err != nil {
		return err
	}
	if max(spans.LengthA, spans.LengthB) > maxWordsBytes {
		d.Notes = append(d.Notes, fmt.Sprintf("only the first %d bytes from the difference on were looked at", maxWordsBytes))
	}
	if apart := spans.LengthA != spans.LengthB || 2*spans.Differing > spans.LengthA; apart && dense(x) && dense(y) {
		fs.add(s.unknownBytes(x, y, spans, max(0, spans.Offset-contextBytes)))
		d.Notes = append(d.Notes, "it looks like compressed, encrypted or random data, so it was not searched for strings")
		return nil
	}
	wordsA, wordsB := words(x), words(y)
	if stringsReordered(fs, wordsA, wordsB) && sameBytes(x, y) {
		return nil
	}
	lost, err := s.compareStrings(fs, apartStrings(wordsA, wordsB), apartStrings(wordsB, wordsA))
	if err != nil {
		return err
	}
	if spans.LengthA != spans.LengthB || spans.more > 0 {
		switch {
		case len(*fs) == 0 && lost != nil:
			fs.add(*lost)
		case len(*fs) > 0 && (lost != nil || !bytes.Equal(bytes.TrimRight(withoutWords(x), "\x00"), bytes.TrimRight(withoutWords(y), "\x00"))):
			rest := Finding{Cause: Unknown, Note: "it differs in more than that: lengths and offsets may follow from it, other content does not"}
			if lost != nil {
				rest.Where, rest.A, rest.B = lost.Where, lost.A, lost.B
			}
			fs.add(rest)
		}
		return nil
	}
	start := max(0, spans.Offset-contextBytes)
	places, total, first := 0, int64(0), int64(-1)
	for _, r := range spans.list {
		at := int(r.offset - start)
		if at+int(r.length) > len(x) || at+int(r.length) > len(y) {
			break // beyond the part that is searched
		}
		if inStrings(x, y, at, int(r.length)) && (lost == nil || s.explainByStrings(fs, x, y, at, int(r.length), start)) || s.explainAsTime(fs, x, y, at, int(r.length), start) {
			continue
		}
		places++
		if first < 0 {
			first = r.offset
		}
		total += r.length
	}
	switch {
	case places == 0:
	case len(*fs) == 0:
		fs.add(s.unknownBytes(x, y, spans, start))
	default:
		fs.add(Finding{Cause: Unknown, Where: fmt.Sprintf("from byte %d on", first),
			Note: fmt.Sprintf("%s, %s in all, without a known cause", plural.Of(places, "more place", "more places"), plural.Of(int(total), "byte", "bytes"))})
	}
	return nil
}

// sameBytes reports whether two sides have the same bytes in another order.
func sameBytes(x, y []byte) bool {
	var count [256]int
	for _, c := range x {
		count[c]++
	}
	for _, c := range y {
		count[c]--
	}
	return count == [256]int{}
}

// window returns the surroundings of the difference on both sides, up to a limit.
func (s *session) window(a, b Blob, r *Range) (x, y []byte, err error) {
	start := max(0, r.Offset-contextBytes)
	if x, err = s.slice(a, start, min(r.Offset-start+r.LengthA+contextBytes, maxWordsBytes)); err != nil {
		return nil, nil, err
	}
	y, err = s.slice(b, start, min(r.Offset-start+r.LengthB+contextBytes, maxWordsBytes))
	return x, y, err
}

func (s *session) unknownBytes(x, y []byte, spans *spans, start int64) Finding {
	show := func(b []byte) string {
		from := min(len(b), int(spans.Offset-start))
		return fmt.Sprintf("%x", b[from:min(len(b), from+int(min(spans.LengthA, 16)))])
	}
	return Finding{Cause: Unknown, Where: spans.Range.String(), A: show(x), B: show(y)}
}

// explainByStrings tries to explain the n differing bytes at x[at:] by comparing the strings that contain them. It reports whether
// it found a cause. The bytes are at offset base+at in the whole blob.
func (s *session) explainByStrings(fs *findings, x, y []byte, at, n int, base int64) bool {
	var judged findings
	s.judgeBinary(&judged, fmt.Sprintf("byte %d", base+int64(at)), stringAt(x, at, n), stringAt(y, at, n))
	if !judged.known() {
		return false
	}
	addAll(fs, judged)
	return true
}

// explainAsTime tries to explain the n differing bytes at x[at:] as a binary timestamp. It reports whether it added a
// finding.
func (s *session) explainAsTime(fs *findings, x, y []byte, at, n int, base int64) bool {
	f, ok := s.findTimestamp(x, y, at, n, base)
	if ok {
		f.Where = fmt.Sprintf("byte %d", base+int64(at))
		fs.add(f)
	}
	return ok
}

// judgeBinary explains the difference between two strings that were found in binary data. The strings are often paths.
// Up to four bytes before the first slash are skipped, because unrelated bytes may happen to be printable. A path may
// contain spaces here, because the end of the string is known.
func (s *session) judgeBinary(fs *findings, where, a, b string) {
	const strayBytes = 4
	i, j := strings.IndexByte(a, '/'), strings.IndexByte(b, '/')
	if i < 0 || j < 0 || i > strayBytes || j > strayBytes || len(a) > maxPairBytes || len(b) > maxPairBytes {
		s.judge(fs, where, a, b)
		return
	}
	x, y := a[i:], b[j:]
	restX, restY, _ := s.unmask(where, x, y)
	// A path, not a command with arguments.
	isPath := func(s string) bool {
		return strings.Count(s, "/") > 1 && !strings.Contains(path.Base(s), " ")
	}
	switch {
	case restX == restY && x != y:
		s.judge(fs, where, x, y)
	case x != y && isPath(x) && isPath(y) && otherPath(x, y) == BuildPath:
		fs.add(Finding{Cause: BuildPath, Where: where, A: Quote(x), B: Quote(y), Note: "absolute paths"})
	default:
		s.judge(fs, where, a, b)
	}
}

// inStrings reports whether a run of bytes is in printable strings on both sides. The shorter
// string may end with NUL.
func inStrings(x, y []byte, at, n int) bool {
	for i := at; i < at+n; i++ {
		if !printableByte(x[i]) && x[i] != 0 || !printableByte(y[i]) && y[i] != 0 {
			return false
		}
	}
	return len(stringAt(x, at, n)) >= minWordBytes && len(stringAt(y, at, n)) >= minWordBytes
}

func stringAt(b []byte, at, n int) string {
	from, to := at, at
	for from > 0 && at-from < contextBytes && printableByte(b[from-1]) {
		from--
	}
	for to < len(b) && (to-at < n+contextBytes) && printableByte(b[to]) {
		to++
	}
	return string(b[from:to])
}
