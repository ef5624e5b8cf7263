package comparefolder

import (
	"encoding/hex"
	"fmt"
	"strings"
)

// MaxSumsBytes allows for more than 100,000 lines with paths of an ordinary length.
const MaxSumsBytes = 32 << 20

// These replacers treat a file's name as sha256sum does.
var (
	sumsEscaper   = strings.NewReplacer(`\`, `\\`, "\n", `\n`, "\r", `\r`)
	sumsUnescaper = strings.NewReplacer(`\\`, `\`, `\n`, "\n", `\r`, "\r")
)

const errCRLF = Mismatch("has CRLF line ends: download it again as a binary file")

// Sums returns the content of SHA256SUMS for a folder with these outputs.
func Sums(outputs []Output) (sums []byte) {
	for _, o := range outputs {
		if o.Kind != File {
			continue
		}
		name := sumsEscaper.Replace(o.Path)
		if name != o.Path {
			sums = append(sums, '\\')
		}
		sums = fmt.Appendf(sums, "%x  %s\n", o.Sum, name)
	}
	return sums
}

// ParseSums returns the files that SHA256SUMS lists. It accepts only a list in the exact form that gavel release writes,
// so that every changed byte changes the result. The error is a Mismatch.
func ParseSums(text string) (files []Output, _ error) {
	if text == "" || len(text) > MaxSumsBytes {
		return nil, mismatch("is empty, or has more than %d bytes", MaxSumsBytes)
	}
	for raw := range strings.Lines(text) {
		if strings.HasSuffix(raw, "\r\n") {
			return nil, errCRLF
		}
		digits, name, _ := strings.Cut(strings.TrimPrefix(strings.TrimSuffix(raw, "\n"), `\`), "  ")
		sum, _ := hex.DecodeString(digits) // a wrong digit fails the comparison below
		o := Output{Entry: Entry{Path: sumsUnescaper.Replace(name), Kind: File}}
		copy(o.Sum[:], sum)
		if string(Sums([]Output{o})) != raw || name == "" || len(files) > 0 && files[len(files)-1].Path >= o.Path {
			return nil, mismatch("is not as gavel release writes it: see its line %d", len(files)+1)
		}
		files = append(files, o)
	}
	return files, nil
}
