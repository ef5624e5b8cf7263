package main

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"gavel/verify/page"
)

// writtenFile is the path and digest of a file. It prints in the format of sha256sum.
type writtenFile struct {
	path   string
	digest [32]byte
}

func (w writtenFile) String() string { return fmt.Sprintf("%x  %s\n", w.digest, w.path) }

// writePage saves the HTML page that checks files in a browser. It never overwrites an existing file.
func writePage(args []string, stderr io.Writer, content func() ([]byte, error)) (fmt.Stringer, error) {
	f := flags("page", "[FILE]\n  writes the page that checks in a browser to the new FILE (default: "+page.FileName+"), and prints its SHA-256", stderr)
	if err := parseFlags(f, args); err != nil {
		return nil, err
	}
	if f.NArg() > 1 {
		return nil, fmt.Errorf("%q is one argument too many", f.Arg(1))
	}
	raw, err := content()
	if err != nil {
		return nil, err
	}
	path := cmp.Or(f.Arg(0), page.FileName)
	out, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
	if errors.Is(err, fs.ErrExist) {
		return nil, fmt.Errorf("%s already exists: remove it, or choose another file name", path)
	}
	if err != nil {
		return nil, fmt.Errorf("writing the page: %w", err)
	}
	_, err = out.Write(raw)
	if err := errors.Join(err, out.Close()); err != nil {
		return nil, fmt.Errorf("writing the page: %w", errors.Join(err, os.Remove(path)))
	}
	return writtenFile{path, sha256.Sum256(raw)}, nil
}
