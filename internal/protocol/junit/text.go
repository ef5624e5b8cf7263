package junit

import (
	"bytes"
	"fmt"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/htmlindex"

	"gavel/internal/base/lazyregexp"
)

var (
	// declaration matches the XML declaration at the start of a report. It must be removed, because package xml refuses XML
	// 1.1 and encodings other than UTF-8.
	declaration = lazyregexp.New(`^\s*<\?xml\s[^>]*>`)
	declared    = lazyregexp.New(`\sencoding\s*=\s*["']([^"']+)`)
	// controls matches character references to the control characters that XML forbids.
	controls = lazyregexp.New(`&#(x0*1?[0-9a-fA-F]|0*([12]?[0-9]|3[01]));`)
)

// toUTF8 returns a report in UTF-8, without its XML declaration. Text that is already valid UTF-8 is not converted,
// whatever encoding it declares, because programs that convert a file leave its declaration unchanged.
func toUTF8(text []byte) ([]byte, error) {
	first := declaration.Find(text)
	text = text[len(first):]
	name := "UTF-8"
	if m := declared.FindSubmatch(first); m != nil {
		name = string(m[1])
	}
	if utf8.Valid(text) || strings.HasPrefix(strings.ToUpper(name), "UTF") {
		return text, nil
	}
	encoding, err := htmlindex.Get(name)
	if err != nil {
		return nil, fmt.Errorf("its encoding %.40q is unknown: write it in UTF-8", name)
	}
	return encoding.NewDecoder().Bytes(text)
}

// asXML returns text without the characters that XML forbids, such as those of a test's coloured output. A byte that is
// not UTF-8 becomes U+FFFD.
func asXML(text []byte) []byte {
	out := bytes.Map(func(r rune) rune {
		if r < ' ' && r != '\n' || r == 0xfffe || r == 0xffff {
			return ' '
		}
		return r
	}, text)
	return controls.ReplaceAll(out, []byte(" "))
}
