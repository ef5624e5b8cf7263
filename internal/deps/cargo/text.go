package cargo

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"unicode/utf8"

	"gavel/internal/base/userinput"
	"gavel/internal/deps/locktext"
)

// readFile decodes one of cargo's TOML files into `into`.
func readFile(path string, into any) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	return readTOML(f, into)
}

func readTOML(from io.Reader, into any) error {
	raw, err := io.ReadAll(io.LimitReader(from, maxTextBytes+1))
	if err != nil {
		return err
	}
	if len(raw) > maxTextBytes {
		return fmt.Errorf("the file is larger than %d MiB", maxTextBytes>>20)
	}
	text, err := userinput.Text(raw)
	if err != nil {
		return err
	}
	if !utf8.Valid(raw) || bytes.IndexByte(raw, 0) >= 0 {
		return errors.New("the file is not encoded in UTF-8, which cargo requires: save it as UTF-8")
	}
	return locktext.TOML(text, into)
}
