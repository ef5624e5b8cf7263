package userinput

import (
	"bytes"
	"errors"
	"fmt"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"

	"gavel/internal/base/lazyregexp"
)

// ErrNotText says that a file is not a text file.
var ErrNotText = errors.New("it is not plain text")

// otherFileMagics lists the first bytes of non-text files that people supply by mistake.
var otherFileMagics = []struct{ magic, what string }{
	{"\xff\xfe\x00\x00", inUTF32}, {"\x00\x00\xfe\xff", inUTF32},
	{"PK\x03\x04", "it is a zip archive, which Word and Excel documents are too: save it as plain text"},
	{"PK\x05\x06", "it is an empty zip archive: give the text file itself"},
	{"\xd0\xcf\x11\xe0", "it is an old Word or Excel document: save it as plain text"},
	{`{\rtf`, "it is a document with formatting (RTF): save it as plain text"},
	{"%PDF-", "it is a PDF document: give the text file itself"},
	{"\x1f\x8b", "it is packed with gzip: unpack it first"},
	{"\x28\xb5\x2f\xfd", "it is packed with zstd: unpack it first"},
	{"\xfd7zXZ", "it is packed with xz: unpack it first"},
	{"BZh", "it is packed with bzip2: unpack it first"},
	{"\x7fELF", "it is a program"},
	{"\x89PNG", "it is an image"},
}

const (
	inUTF32 = "it is encoded in UTF-32: save it as UTF-8"
	mark    = "\ufeff"
)

// Text returns the text of a file that a person saved: without byte-order marks, in UTF-8 instead
// of UTF-16, and with line feeds instead of the line endings of Windows or old Macs. It returns
// clean text itself, not a copy. It keeps bytes that are not UTF-8, because file names may have
// them. Errors wrap ErrNotText.
func Text(raw []byte) ([]byte, error) {
	for _, b := range otherFileMagics {
		if bytes.HasPrefix(raw, []byte(b.magic)) {
			return nil, fmt.Errorf("%w: %s", ErrNotText, b.what)
		}
	}
	if len(raw) > 0 && len(bytes.Trim(raw, "\x00")) == 0 {
		return nil, fmt.Errorf("%w: it contains only NUL bytes, perhaps after a crash or on a full disk: write it again", ErrNotText)
	}
	if utf16Of(raw) != nil && len(raw)%2 != 0 {
		return nil, fmt.Errorf("%w: it is encoded in UTF-16 and ends in the middle of a character: save the file again as UTF-8", ErrNotText)
	}
	raw = UTF8(raw)
	if at := bytes.IndexByte(raw, 0); at >= 0 {
		return nil, withNULs(raw, at)
	}
	return lineFeeds(withoutMarks(raw)), nil
}

// UTF8 converts UTF-16 to UTF-8, and removes a byte-order mark at the start. It changes nothing else, and guesses no
// code page. Use it in place of Text for a file that another tool owns, such as .gitignore.
func UTF8(raw []byte) []byte {
	wide := utf16Of(raw)
	if wide == nil {
		return bytes.TrimPrefix(raw, []byte(mark))
	}
	text, _ := wide.NewDecoder().Bytes(raw) // it does not fail: a broken character becomes U+FFFD
	return text
}

// utf16Of returns the encoding of UTF-16 text, or nil for other text. Without a byte-order mark, it looks at the NUL
// bytes: in UTF-16, Latin letters and digits have a NUL at the same position in each pair of bytes. The sources of
// stored releases were read in this way.
func utf16Of(raw []byte) encoding.Encoding {
	head := raw[:min(len(raw), 64)]
	var nuls [2]int
	for i, b := range head {
		if b == 0 {
			nuls[i%2]++
		}
	}
	switch {
	case bytes.HasPrefix(raw, []byte("\xff\xfe")), bytes.HasPrefix(raw, []byte("\xfe\xff")), nuls[0] == 0 && nuls[1] > len(head)/4:
		return unicode.UTF16(unicode.LittleEndian, unicode.UseBOM) // a mark overrides the byte order
	case nuls[1] == 0 && nuls[0] > len(head)/4:
		return unicode.UTF16(unicode.BigEndian, unicode.UseBOM)
	}
	return nil
}

// withNULs returns an error that explains why a text contains NUL bytes. at is the index of the first NUL.
func withNULs(raw []byte, at int) error {
	if bytes.Contains(raw[:min(len(raw), 64)], []byte("\x00\x00\x00")) && len(raw)%4 == 0 && at < 4 {
		return fmt.Errorf("%w: %s", ErrNotText, inUTF32)
	}
	return fmt.Errorf("%w: line %d has a NUL byte: the file is damaged, or is not a text file", ErrNotText, lineAt(raw, at))
}

// withoutMarks removes byte-order marks at the beginnings of lines. Files that were joined have
// several.
func withoutMarks(raw []byte) []byte {
	for bytes.HasPrefix(raw, []byte(mark)) {
		raw = raw[len(mark):]
	}
	if !bytes.Contains(raw, []byte(mark)) {
		return raw
	}
	return marksInside.ReplaceAll(raw, []byte("$1"))
}

var marksInside = lazyregexp.New("([\n\r])(?:" + mark + ")+")

// lineFeeds makes each line end with one line feed. It also removes DOS's mark for the end of a
// file.
func lineFeeds(raw []byte) []byte {
	raw = bytes.TrimRight(raw, "\x1a")
	if bytes.IndexByte(raw, '\r') < 0 {
		return raw
	}
	out := make([]byte, 0, len(raw))
	for i := 0; i < len(raw); i++ {
		if raw[i] != '\r' {
			out = append(out, raw[i])
			continue
		}
		// Programs that convert a text twice write two carriage returns before a line feed.
		next := i
		for next < len(raw) && raw[next] == '\r' {
			next++
		}
		if next < len(raw) && raw[next] == '\n' {
			out, i = append(out, '\n'), next
			continue
		}
		out = append(out, bytes.Repeat([]byte("\n"), next-i)...)
		i = next - 1
	}
	return out
}

// lineAt returns the number, counted from 1, of the line that contains the given byte offset.
func lineAt(text []byte, at int) int {
	return 1 + bytes.Count(text[:min(max(at, 0), len(text))], []byte("\n"))
}
