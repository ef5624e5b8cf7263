package userinputtest

import (
	"encoding/binary"
	"reflect"
	"strings"
	"testing"
	"unicode/utf16"
)

// Way is a text in a form in which somebody may have saved it.
type Way struct {
	Name  string
	Raw   []byte
	Cause string // what the error must say; empty if the text must mean the same
}

const mark = "\ufeff"

func inUTF16(order binary.AppendByteOrder, text string) (out []byte) {
	for _, unit := range utf16.Encode([]rune(text)) {
		out = order.AppendUint16(out, unit)
	}
	return out
}

func inUTF32(text string) (out []byte) {
	for _, r := range text {
		out = binary.LittleEndian.AppendUint32(out, uint32(r))
	}
	return out
}

// Ways returns a text of several lines, with line feeds, in all forms.
func Ways(text string) []Way {
	lines := func(end string) string { return strings.ReplaceAll(text, "\n", end) }
	little, big := binary.LittleEndian, binary.BigEndian
	return []Way{
		{"as it is", []byte(text), ""},
		{"with a byte-order mark, by Notepad", []byte(mark + text), ""},
		{"with Windows line ends", []byte(lines("\r\n")), ""},
		{"with both", []byte(mark + lines("\r\n")), ""},
		{"with line ends converted twice", []byte(lines("\r\r\n")), ""},
		{"with the line ends of old Macs", []byte(lines("\r")), ""},
		{"by PowerShell's > and Out-File", inUTF16(little, mark+lines("\r\n")), ""},
		{"in UTF-16, big end first", inUTF16(big, mark+text), ""},
		{"in UTF-16 without a mark", inUTF16(little, text), ""},
		{"in UTF-16 without a mark, big end first", inUTF16(big, lines("\r\n")), ""},
		{"with blanks at the ends of lines", []byte(lines("  \n")), ""},
		{"with tabs at the ends of lines", []byte(lines("\t\r\n")), ""},
		{"without its last line end", []byte(strings.TrimRight(text, "\n")), ""},
		{"with empty lines around it", []byte("\n\n" + text + "\n\n\n"), ""},
		{"joined to another file with a mark", []byte(mark + "\n" + mark + text), ""},
		{"with the end mark of DOS", []byte(lines("\r\n") + "\x1a"), ""},
		{"in UTF-32", inUTF32(mark + text), "UTF-32"},
		{"in UTF-32 without a mark", inUTF32(text), "UTF-32"},
		{"as NUL bytes, by a crash", make([]byte, len(text)), "NUL"},
		{"with a NUL byte in it", []byte(text[:len(text)/2] + "\x00" + text[len(text)/2:]), "NUL"},
		{"as a Word document", []byte("PK\x03\x04\x14\x00\x06\x00\x08\x00[Content_Types].xml" + text), "Word"},
		{"as an old Word document", []byte("\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1" + text), "Word"},
		{"as formatted text", []byte(`{\rtf1\ansi ` + text + "}"), "formatting"},
		{"packed", []byte("\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\x03" + text), "gzip"},
	}
}

// JSONWays returns Ways and common mistakes in JSON. text must be an object of several keys, each
// on its own line.
func JSONWays(text string) []Way {
	end := strings.LastIndex(text, "}")
	body := strings.TrimRight(text[:end], " \n")
	curly := strings.Replace(strings.Replace(text, `"`, "“", 1), `"`, "”", 1)
	sheet := `"` + strings.ReplaceAll(strings.ReplaceAll(strings.TrimSpace(text), `"`, `""`), "\n", "\"\n\"") + "\"\n"
	at := strings.Index(text, "\n")
	return append(Ways(text),
		Way{"with curly quotes", []byte(curly), "curly quotes"},
		Way{"with a comma before the end", []byte(body + ",\n}\n"), "comma"},
		Way{"with a comment", []byte(text[:at] + " // mine" + text[at:]), "comments"},
		Way{"with a comment above it", []byte("// mine\n" + text), "comments"},
		Way{"with a comment as in a shell", []byte(text[:at] + "\n# mine" + text[at:]), "comments"},
		Way{"with single quotes", []byte(strings.ReplaceAll(text, `"`, "'")), "double quotes"},
		Way{"with special blanks, from a web page", []byte(text[:at+1] + "\u00a0" + text[at+1:]), "blank"},
		Way{"copied with Markdown around it", []byte("```json\n" + text + "```\n"), "Markdown"},
		Way{"cut off", []byte(body), "ends in the middle"},
		Way{"twice", []byte(text + text), "something follows"},
		Way{"as a web page", []byte("<!DOCTYPE html>\n<html><body>" + text + "</body></html>"), "web page"},
		Way{"by a spreadsheet, with quotes", []byte(sheet), "spreadsheet"},
		Way{"in Latin-1", []byte(strings.Replace(text, `"`, "\"\xe9", 1)), "UTF-8"},
		Way{"empty", nil, "empty"},
	)
}

// Hold reads every form with read, and compares the result with that of the first form.
func Hold[T any](t *testing.T, ways []Way, read func(raw []byte) (T, error)) {
	t.Helper()
	want, err := read(ways[0].Raw)
	if err != nil {
		t.Fatalf("the sample itself: %v", err)
	}
	for _, w := range ways {
		got, err := read(w.Raw)
		switch {
		case w.Cause == "" && err != nil:
			t.Errorf("%s: %v", w.Name, err)
		case w.Cause == "" && !reflect.DeepEqual(got, want):
			t.Errorf("%s: it is read as %+v, want %+v", w.Name, got, want)
		case w.Cause != "" && (err == nil || !strings.Contains(err.Error(), w.Cause)):
			t.Errorf("%s: %v, want an error that says %q", w.Name, err, w.Cause)
		}
	}
}
