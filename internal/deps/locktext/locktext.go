// Package locktext reads the text of lock files, and tolerates the encodings and line ends that editors produce. It is
// not specific to any tool. Its errors name the line and the likely cause, but not the file.
package locktext

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/base/userinput"
)

// MaxBytes limits the size of a lock file of pnpm, Yarn, uv, Poetry or Meson. The lock files of large monorepos have
// about 5 MB.
const MaxBytes = 32 << 20

// Read returns a file's text, converted to UTF-8 with LF line ends. recoded is true if the conversion changed more than
// Windows line ends. The tool that owns the file may then be unable to read the original.
func Read(path string) (text []byte, recoded bool, err error) {
	f, err := os.Open(path)
	if at := new(fs.PathError); errors.As(err, &at) {
		return nil, false, at.Err
	}
	if err != nil {
		return nil, false, err
	}
	defer f.Close()
	raw, err := io.ReadAll(io.LimitReader(f, MaxBytes+1))
	if err != nil {
		return nil, false, err
	}
	if len(raw) > MaxBytes {
		return nil, false, fmt.Errorf("the file is larger than %d MiB", MaxBytes>>20)
	}
	if text, err = userinput.Text(raw); err != nil {
		return nil, false, err
	}
	if err := CheckItems(text, MaxItems); err != nil {
		return nil, false, err
	}
	return text, !bytes.Equal(text, bytes.ReplaceAll(raw, []byte("\r\n"), []byte("\n"))), Conflict(text)
}

var conflict = lazyregexp.New(`(?m)^(<{7}|={7}|>{7}|\|{7})( |$)`)

// Conflict returns an error if a text contains git's merge conflict markers.
func Conflict(text []byte) error {
	at := conflict.FindIndex(text)
	if at == nil {
		return nil
	}
	return fmt.Errorf("line %d begins with %s: the file has a git merge conflict, which must be resolved first", 1+bytes.Count(text[:at[0]], []byte("\n")), text[at[0]:at[0]+7])
}

// mistakes lists characters that editors and web pages put into a text by accident, and for which parsers give poor
// error messages.
var mistakes = []struct {
	form *lazyregexp.Regexp
	is   string
}{
	{lazyregexp.New("(?m)^```"), "begins with ```, as in Markdown: remove that line"},
	{lazyregexp.New(`\x{a0}`), "has a no-break space: type a plain blank there"},
}

// Mistake returns the likely reason why a parser rejected a text, as a sentence to append to the error. It returns ""
// if it finds none.
func Mistake(text []byte) string {
	for _, m := range mistakes {
		if at := m.form.FindIndex(text); at != nil {
			return fmt.Sprintf(". Line %d %s", 1+bytes.Count(text[:at[0]], []byte("\n")), m.is)
		}
	}
	return ""
}

// TOML decodes a text. Unknown keys are allowed.
func TOML(text []byte, into any) error {
	if err := CheckItems(text, MaxItems); err != nil {
		return err
	}
	if err := checkKeys(text); err != nil {
		return err
	}
	err := toml.Unmarshal(text, into)
	var at *toml.DecodeError
	if !errors.As(err, &at) {
		return err
	}
	if err := Conflict(text); err != nil {
		return err
	}
	number, _ := at.Position()
	if strings.Contains(err.Error(), "cannot decode") { // the rest of that text is about Go
		return fmt.Errorf("line %d: %s has the wrong type", number, strings.Join(at.Key(), "."))
	}
	return fmt.Errorf("line %d: %s%s", number, strings.TrimPrefix(err.Error(), "toml: "), Mistake(text))
}
