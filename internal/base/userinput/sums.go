package userinput

import (
	"encoding/hex"
	"fmt"
	"path"
	"strings"

	"gavel/internal/base/lazyregexp"
)

// Sum is an entry of a list of checksums.
type Sum struct {
	Path   string // clean, with slashes
	Digest [32]byte
	Line   int
}

var (
	// This pattern matches a line of sha256sum. The digest is followed by two blanks, or by a blank and an asterisk for
	// binary mode. A leading backslash means that the name contains escapes.
	gnuSum = lazyregexp.New(`^(\\?)([0-9a-fA-F]+)[ \t]+\*?(.+)$`)
	// This pattern matches a line as BSD's sha256 and OpenSSL print it.
	bsdSum = lazyregexp.New(`^(?i:SHA2?-?256) ?\((.+)\) ?= ?([0-9a-fA-F]+)$`)
	// This pattern matches a line of PowerShell's Get-FileHash, whose output has a heading of two lines.
	shellSum     = lazyregexp.New(`^SHA256[ \t]+([0-9a-fA-F]+)[ \t]+(.+)$`)
	shellHeading = lazyregexp.New(`^(Algorithm\s+Hash\s+Path|-+\s+-+\s+-+)$`)
	sheetSum     = lazyregexp.New(`^"?[0-9a-fA-F]{64}"?[;,]|[;,]"?[0-9a-fA-F]{64}"?$`)
	otherSum     = lazyregexp.New(`^(?i:SHA(512|384|224|1)|MD5|BLAKE2b) ?\(`)
)

// otherDigests names the hash functions other than SHA-256, by the number of hex digits in their digests.
var otherDigests = map[int]string{32: "MD5", 40: "SHA-1", 56: "SHA-224", 96: "SHA-384", 128: "SHA-512"}

// Sums reads a list of SHA-256 digests as printed by sha256sum, shasum, BSD's sha256, openssl dgst
// or PowerShell's Get-FileHash, in upper or lower case. It refuses a name with two different
// digests.
func Sums(raw []byte) ([]Sum, error) {
	text, err := Text(raw)
	if err != nil {
		return nil, err
	}
	var out []Sum
	at := map[string]int{}
	n := 0
	for line := range strings.SplitSeq(string(text), "\n") {
		n++
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' || shellHeading.MatchString(line) {
			continue
		}
		s, why := sum(line)
		if why != "" {
			return nil, &Problem{Line: n, What: fmt.Sprintf("%.120q is not a SHA-256 and a file name: %s", line, why)}
		}
		s.Line = n
		if before, twice := at[s.Path]; !twice {
			at[s.Path] = len(out)
			out = append(out, s)
		} else if out[before].Digest != s.Digest {
			return nil, &Problem{Line: n, What: fmt.Sprintf("%q has another digest than in line %d", s.Path, out[before].Line)}
		}
	}
	return out, nil
}

// sum reads one line, or says why it cannot.
func sum(line string) (s Sum, why string) {
	const digits256 = 2 * len(s.Digest)
	if len(line) > digits256+2 && line[digits256:digits256+2] == "  " && !strings.Contains(line, `\`) { // a fast path for the usual form, because lists may be long
		if n, err := hex.Decode(s.Digest[:], []byte(line[:digits256])); err == nil && n == len(s.Digest) {
			s.Path = path.Clean(strings.TrimSpace(line[digits256:]))
			return s, ""
		}
	}
	digits, name, escaped := "", "", false
	if m := bsdSum.FindStringSubmatch(line); m != nil {
		digits, name = m[2], m[1]
	} else if m := shellSum.FindStringSubmatch(line); m != nil {
		digits, name = m[1], m[2]
	} else if m := gnuSum.FindStringSubmatch(line); m != nil {
		digits, name, escaped = m[2], m[3], m[1] != ""
	}
	digest, err := hex.DecodeString(digits)
	switch {
	case sheetSum.MatchString(line):
		return s, "a spreadsheet has parted its columns; save the list with a text editor"
	case otherSum.MatchString(line), otherDigests[len(digits)] != "":
		other := otherDigests[len(digits)]
		if other == "" {
			other, _, _ = strings.Cut(line, "(")
		}
		return s, "it is " + strings.TrimSpace(other) + "; give the list of SHA-256"
	case digits == "":
		return s, "want a line such as sha256sum prints it"
	case err != nil || len(digest) != len(s.Digest):
		return s, fmt.Sprintf("it has %d hex digits, want 64", len(digits))
	}
	if escaped {
		name = strings.NewReplacer(`\\`, `\`, `\n`, "\n", `\r`, "\r").Replace(name)
	} else {
		name = strings.ReplaceAll(name, `\`, "/") // a path of Windows; Linux tools would have escaped the backslash
	}
	s.Path, s.Digest = path.Clean(name), [32]byte(digest)
	return s, ""
}
