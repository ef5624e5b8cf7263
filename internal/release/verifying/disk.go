package verifying

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"

	"gavel/internal/proof/lineage"
	"gavel/internal/release/comparefolder"
	"gavel/verify/attest"
)

// disk implements comparefolder.Files for a directory. It follows no link inside the directory.
type disk struct {
	ctx context.Context
	dir string
}

func (d disk) name(p string) string { return filepath.Join(d.dir, filepath.FromSlash(p)) }

func (d disk) List(dir string) (entries []comparefolder.Entry, _ error) {
	found, err := os.ReadDir(d.name(dir))
	if err != nil {
		return nil, err
	}
	for _, f := range found {
		e := comparefolder.Entry{Path: path.Join(dir, f.Name()), Kind: kindOf(f.Type())}
		if e.Kind == comparefolder.Link {
			target, err := os.Readlink(d.name(e.Path))
			if err != nil {
				return nil, err
			}
			e.Target = filepath.ToSlash(target)
		}
		entries = append(entries, e)
	}
	return entries, d.ctx.Err()
}

func kindOf(mode fs.FileMode) comparefolder.Kind {
	switch mode.Type() {
	case 0:
		return comparefolder.File
	case fs.ModeDir:
		return comparefolder.Dir
	case fs.ModeSymlink:
		return comparefolder.Link
	}
	return comparefolder.Special
}

func (d disk) Sum(p string) (lineage.Sum, error) {
	if err := d.ctx.Err(); err != nil {
		return lineage.Sum{}, err
	}
	in, err := os.Open(d.name(p))
	if err != nil {
		return lineage.Sum{}, err
	}
	defer in.Close()
	return attest.DigestOf(in)
}

func (d disk) Read(p string, limit int64) ([]byte, error) {
	in, err := os.Open(d.name(p))
	if err != nil {
		return nil, err
	}
	raw, err := io.ReadAll(io.LimitReader(in, limit+1))
	return raw, errors.Join(err, in.Close())
}
