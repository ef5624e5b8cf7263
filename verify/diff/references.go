package diff

import (
	"bytes"
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"hash"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"gavel/internal/base/lazyregexp"
)

// references records the digests and sizes of all contents that differ. Some texts, such as checksum lists, mention
// these digests and sizes. If nothing else differs in such a text, its difference is only a consequence of the other
// differences. It is not safe for concurrent use.
type references struct {
	of       map[string]counterpart // by digest of the second side's content, as bytes
	names    map[string]string      // short digests in names: the first side's, by the second's
	lone     map[string]bool        // digests of contents that only one side has
	growths  []growth
	listings []*listing
	hashable int64 // remaining limit for hashed bytes
	room     int64 // remaining limit for kept texts, in bytes
	several  bool  // more than one file is compared
}

// counterpart is recorded for a digest of the second side. It contains the first side's digest with the same algorithm,
// and the sizes of both contents.
type counterpart struct {
	digest       string
	sizeA, sizeB int64
}

// growth is the increase in the total size of an archive's members. kib is the increase if each size is rounded up to
// KiB, as dpkg does for the installed size.
type growth struct{ bytes, kib int64 }

// listing is a pair of texts that may contain the digests of other files. The pair is compared a second time once all
// digests are known.
type listing struct {
	d        *Difference
	findings int // number of findings about the text, at the end of d.Findings
	a, b     []byte
}

func newReferences() *references {
	return &references{of: make(map[string]counterpart), names: make(map[string]string), lone: make(map[string]bool), hashable: maxHashedBytes, room: maxListingsBytes}
}

// addPair records the digests of two corresponding contents that differ.
func (r *references) addPair(s *session, a, b Blob) error {
	n := a.Size() + b.Size()
	if n > r.hashable || len(r.of) >= maxReferences {
		return nil
	}
	r.hashable -= n
	x, err := s.digests(a)
	if err != nil {
		return err
	}
	y, err := s.digests(b)
	if err != nil {
		return err
	}
	for i := range x {
		r.add(x[i], y[i], a.Size(), b.Size())
	}
	return nil
}

func (r *references) add(a, b string, sizeA, sizeB int64) {
	r.of[b] = counterpart{a, sizeA, sizeB}
}

// addOneSided records the digests of a content that only one side has.
func (r *references) addOneSided(s *session, b Blob) error {
	if b.Size() > r.hashable || len(r.lone) >= maxReferences {
		return nil
	}
	r.hashable -= b.Size()
	sums, err := s.digests(b)
	for _, sum := range sums {
		r.lone[sum] = true
	}
	return err
}

// sumLine matches a line with a file's name and digest and nothing else: as printed by sha256sum
// and BSD's sha256, and as in Python's RECORD and in manifests of jars.
var sumLine = lazyregexp.New(`^\s*(?:[0-9a-fA-F]{32,128}[ \t]+\*?\S+|\w+ ?\(\S+\) ?= ?[0-9a-fA-F]{32,128}|[^,\s]+,\w+=[\w+/-]+=*,\d*|[\w-]+-Digest: [\w+/=]+)\s*$`)

// withoutLone removes the checksum lines of files that only one side has. It keeps a line that has more than a name and
// a digest, because the extra text could hide a real difference.
func (r *references) withoutLone(text []byte) []byte {
	if len(r.lone) == 0 {
		return text
	}
	var out []byte
	for line := range bytes.Lines(text) {
		names := slices.ContainsFunc(hexDigest.FindAll(line, -1), func(found []byte) bool {
			raw, err := hex.DecodeString(string(found))
			return err == nil && r.lone[string(raw)]
		}) || slices.ContainsFunc(base64Digest.FindAll(line, -1), r.isLone)
		if !names || !sumLine.Match(line) {
			out = append(out, line...)
		}
	}
	return out
}

// isLone reports whether run ends with the base64 digest of a content that only one side has.
func (r *references) isLone(run []byte) bool {
	return slices.ContainsFunc(base64Lengths, func(n int) bool {
		if n > len(run) {
			return false
		}
		tail := strings.NewReplacer("-", "+", "_", "/").Replace(string(run[len(run)-n:]))
		raw, err := base64.RawStdEncoding.DecodeString(tail)
		return err == nil && r.lone[string(raw)]
	})
}

// base64Lengths are the lengths of digests of 16, 20, 32, 48 and 64 bytes in base64, without
// padding.
var base64Lengths = []int{22, 27, 43, 64, 86}

// addRenamed records the digests that occur in the names of two corresponding members, because other texts may mention
// these names.
func (r *references) addRenamed(a, b string) {
	x, y := digestInName.FindAllString(a, -1), digestInName.FindAllString(b, -1)
	if len(x) != len(y) {
		return
	}
	for i := range x {
		p, errP := hex.DecodeString(strings.Replace(x[i], "/", "", 1))
		q, errQ := hex.DecodeString(strings.Replace(y[i], "/", "", 1))
		switch {
		case x[i] == y[i] || len(x[i]) != len(y[i]):
		case errP == nil && errQ == nil && len(p) >= 16:
			if _, known := r.of[string(q)]; !known {
				r.add(string(p), string(q), 0, 0)
			}
		case len(r.names) < maxChildren:
			r.names[y[i]] = x[i]
		}
	}
}

// grow records by how much the members of the archive d are larger on the second side than on the first. That growth
// can explain why a package states a different installed size.
func (r *references) grow(d *Difference) {
	var g growth
	for _, m := range d.Members {
		a, b := max(m.SizeA, 0), max(m.SizeB, 0)
		g.bytes, g.kib = g.bytes+b-a, g.kib+(b+1023)/1024-(a+1023)/1024
	}
	if d.Omitted == 0 && g != (growth{}) && len(r.growths) < maxChildren {
		r.growths = append(r.growths, g)
	}
}

// digests returns the digests of a blob, of all kinds that lists of files use.
func (s *session) digests(b Blob) (out []string, err error) {
	kinds := []hash.Hash{md5.New(), sha1.New(), sha256.New224(), sha256.New(), sha512.New384(), sha512.New()}
	all := make([]io.Writer, len(kinds))
	for i, h := range kinds {
		all[i] = h
	}
	if _, err := io.Copy(io.MultiWriter(all...), s.reader(b)); err != nil {
		return nil, err
	}
	for _, h := range kinds {
		out = append(out, string(h.Sum(nil)))
	}
	return out, nil
}

// saveListing saves two differing texts for a second pass, if they may contain digests of other files. The last n findings of
// d are about these texts.
func (r *references) saveListing(d *Difference, n int, a, b []byte) {
	size := int64(len(a) + len(b))
	names := func(text []byte) bool {
		return base64Digest.Match(text) || installedSize.Match(text) || digestInName.Match(text) // the last one also matches longer digests
	}
	if size > r.room || !names(a) && !names(b) {
		return
	}
	r.room -= size
	r.listings = append(r.listings, &listing{d, n, a, b})
	if bytes.HasPrefix(a, []byte("Manifest-Version:")) {
		r.manifest(a, b)
	}
}

// manifest adds the digests of the sections in a jar's manifest, which signature files contain.
func (r *references) manifest(a, b []byte) {
	end := []byte("\n\n")
	if bytes.Contains(a, []byte("\r\n")) {
		end = []byte("\r\n\r\n")
	}
	x, y := bytes.SplitAfter(a, end), bytes.SplitAfter(b, end)
	if len(x) != len(y) || len(r.of)+len(x) > maxReferences {
		return
	}
	for i := range x {
		p, q := sha256.Sum256(x[i]), sha256.Sum256(y[i])
		r.add(string(p[:]), string(q[:]), int64(len(x[i])), int64(len(y[i])))
	}
}

var (
	hexDigest     = lazyregexp.New(`[0-9a-fA-F]{32,}|\b[0-9a-f]{2}/[0-9a-f]{30,}`)
	base64Digest  = lazyregexp.New(`[0-9A-Za-z+/_-]{22,}`)
	anyNumber     = lazyregexp.New(`[0-9]+`)
	installedSize = lazyregexp.New(`(?im)^(?:"?installed[-_ ]size"?|size) ?[:=] *([0-9]+)`)
)

// recheckListings compares the saved texts again, once the digests of all differing contents are known. A text that differs only
// in such digests and sizes is marked as a consequence of the other differences.
func (s *session) recheckListings() error {
	for _, l := range s.refs.listings {
		if err := s.ctx.Err(); err != nil {
			return err
		}
		b, some := s.refs.translate(l.a, l.b)
		if x, y := s.refs.withoutLone(l.a), s.refs.withoutLone(b); len(x)+len(y) < len(l.a)+len(b) && bytes.Equal(x, y) {
			l.a, b, some = x, y, true
		}
		if !some {
			a := unfolded(l.a)
			if b, some = s.refs.translate(a, unfolded(l.b)); !some || !bytes.Equal(a, b) {
				continue
			}
			l.a = a
		}
		rest := l.d.Findings[:len(l.d.Findings)-l.findings]
		if sameListing(l.a, b, l.b) {
			l.d.Findings, l.d.Follows = rest, true
			l.d.Notes = append(l.d.Notes, "only digests and sizes of other differences")
			continue
		}
		var fs findings
		if err := s.compareLines(&Difference{}, &fs, l.a, b); err != nil {
			return err
		}
		if s.judged > maxJudgedBytes {
			continue // keep the earlier findings
		}
		l.d.Findings = append(slices.Clone(rest), fs...)
		l.d.Notes = append(l.d.Notes, "it also has digests or sizes of other differences")
	}
	return nil
}

// translate returns the second side's text b, with each known digest and size replaced by its counterpart from the
// first side. It reports whether it found any.
func (r *references) translate(a, b []byte) (out []byte, some bool) {
	out = bytes.Clone(b)
	var named []mention
	for _, at := range hexDigest.FindAllIndex(b, -1) {
		text := string(b[at[0]:at[1]])
		plain := strings.Replace(text, "/", "", 1) // .build-id/ab/cdef…
		raw, err := hex.DecodeString(plain)
		if c, ok := r.of[string(raw)]; ok && err == nil {
			found := hex.EncodeToString([]byte(c.digest))
			if strings.ToUpper(plain) == plain {
				found = strings.ToUpper(found)
			}
			if len(plain) < len(text) {
				found = found[:2] + "/" + found[2:]
			}
			copy(out[at[0]:], found)
			named = append(named, mention{at[0], c})
		}
	}
	for _, at := range base64Digest.FindAllIndex(b, -1) {
		if from, text, c := r.base64(a, b[at[0]:at[1]]); text != "" {
			copy(out[at[0]+from:], text)
			named = append(named, mention{at[0] + from, c})
		}
	}
	if len(r.names) > 0 { // same lengths, so that all offsets stay the same
		var pairs []string
		for _, second := range slices.Sorted(maps.Keys(r.names)) {
			pairs = append(pairs, second, r.names[second])
		}
		renamed := []byte(strings.NewReplacer(pairs...).Replace(string(out)))
		out, some = renamed, !bytes.Equal(out, renamed)
	}
	slices.SortFunc(named, func(x, y mention) int { return x.at - y.at })
	out, installed := r.translateInstalledSize(a, r.translateSizes(out, named))
	return out, some || len(named) > 0 || installed
}

// mention is the offset at which a text contains the digest of a differing content.
type mention struct {
	at int
	of counterpart
}

// base64 looks for a base64-encoded digest at the end of the argument `run`. Only the end is searched, because a prefix
// such as "sha256-" may come first. The digest must be known, and its counterpart from the other compared file must
// occur in the argument `a`. It returns the digest's offset in `run`, and the counterpart in base64. If it finds none,
// the returned string is empty.
func (r *references) base64(a, run []byte) (from int, text string, c counterpart) {
	for _, n := range base64Lengths {
		if n > len(run) {
			break
		}
		tail := run[len(run)-n:]
		for _, e := range []*base64.Encoding{base64.RawStdEncoding, base64.RawURLEncoding} {
			raw, err := e.DecodeString(string(tail))
			if err != nil {
				continue
			}
			// Some digests look the same in both encodings, so try both.
			if c, ok := r.of[string(raw)]; ok {
				if text := e.EncodeToString([]byte(c.digest)); bytes.Contains(a, []byte(text)) {
					return len(run) - n, text, c
				}
			}
		}
	}
	return 0, "", c
}

// translateSizes rewrites the file sizes in a text from the second of the two compared sides. If the text has a file's
// size near that file's digest, the size is replaced by the size of the corresponding file on the first side. `named`
// lists the digests in the text.
func (r *references) translateSizes(text []byte, named []mention) []byte {
	const near = 300 // bytes, as in an index of images
	var out bytes.Buffer
	last, first := 0, 0
	for _, at := range anyNumber.FindAllIndex(text, -1) {
		for first < len(named) && named[first].at < at[0]-near {
			first++
		}
		number := string(text[at[0]:at[1]])
		for _, m := range named[first:] {
			if m.at > at[1]+near {
				break
			}
			if m.of.sizeA != m.of.sizeB && decimal(m.of.sizeB) == number {
				out.Write(text[last:at[0]])
				out.WriteString(decimal(m.of.sizeA))
				last = at[1]
				break
			}
		}
	}
	out.Write(text[last:])
	return out.Bytes()
}

// translateInstalledSize takes the metadata a and b of two packages, and returns b with a's installed size. It does so
// only if the two sizes differ by exactly as much as the contents of some compared archive do. It reports whether it
// replaced the size.
func (r *references) translateInstalledSize(a, b []byte) ([]byte, bool) {
	x, y := installedSize.FindSubmatchIndex(a), installedSize.FindSubmatchIndex(b)
	if x == nil || y == nil || x[3]-x[2] > 15 || y[3]-y[2] > 15 {
		return b, false
	}
	was, is := string(a[x[2]:x[3]]), string(b[y[2]:y[3]])
	from, _ := strconv.ParseInt(was, 10, 64) // at most 15 digits
	to, _ := strconv.ParseInt(is, 10, 64)
	grown := to - from
	inKiB := bytes.HasPrefix(b[y[0]:], []byte("Installed-Size")) // Debian's; others have bytes
	if grown == 0 || !slices.ContainsFunc(r.growths, func(g growth) bool { return !inKiB && g.bytes == grown || inKiB && g.kib == grown }) {
		return b, false
	}
	return slices.Concat(b[:y[2]], []byte(was), b[y[3]:]), true
}

// sameListing reports whether the texts a and b, which list digests, are equal. b is a copy of the text `original` in
// which each digest was replaced by its counterpart on a's side. Replacing digests can break a sorted order. So if both
// a and `original` are sorted, the order of the lines is ignored.
func sameListing(a, b, original []byte) bool {
	if bytes.Equal(a, b) {
		return true
	}
	x, y, z := strings.Split(string(a), "\n"), strings.Split(string(b), "\n"), strings.Split(strings.TrimSpace(string(original)), "\n")
	if !slices.IsSorted(strings.Split(strings.TrimSpace(string(a)), "\n")) || !slices.IsSorted(z) {
		return false
	}
	slices.Sort(x)
	slices.Sort(y)
	return slices.Equal(x, y)
}

// unfolded joins continued lines of a jar's manifest.
func unfolded(text []byte) []byte {
	return bytes.ReplaceAll(bytes.ReplaceAll(text, []byte("\r\n "), nil), []byte("\n "), nil)
}
