//go:build !js

package tlog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"gavel/internal/proof/logarchive"
)

// Dir reads the files of a log's directory by their public paths. A file's bytes may be stored at that path, packed in
// a history bundle, or contained in a wider partial tile. Dir is a Source and an http.Handler, and is safe for
// concurrent use. It has a cache, so reuse it for many reads.
type Dir struct {
	path    string
	bundles *logarchive.Dir
}

// NewDir returns a Dir for the log in the directory at path. If bundles is nil, the Dir can read only the history
// bundles that have not been moved to a bucket.
func NewDir(path string, bundles *logarchive.Dir) *Dir {
	if bundles == nil {
		bundles = logarchive.Open(path, nil)
	}
	return &Dir{path, bundles}
}

// DirSource reads a log from a directory. It does not follow links that lead out of the directory.
func DirSource(dir string) Source { return NewDir(dir, nil) }

// Read implements Source.
func (d *Dir) Read(ctx context.Context, path string, limit int64) ([]byte, error) {
	if err := errors.Join(ctx.Err(), checkPath(path)); err != nil {
		return nil, fmt.Errorf("reading from the log in %s: %w", d.path, err)
	}
	f, size, err := d.open(ctx, path)
	if err != nil {
		return nil, fmt.Errorf("reading from the log in %s: %w", d.path, err)
	}
	defer func() { _ = f.Close() }()
	content, err := readSized(f, size, limit)
	if err != nil {
		return nil, fmt.Errorf("reading %s of the log in %s: %w", path, d.path, err)
	}
	return content, nil
}

// open opens a file of the log, and returns its size. It tries the plain file before the bundles and wider tiles,
// because a plain file is removed only after its bytes are stored elsewhere.
func (d *Dir) open(ctx context.Context, path string) (io.ReadSeekCloser, int64, error) {
	f, size, absent := openInside(d.path, path)
	if absent == nil {
		return f, size, nil
	}
	if !errors.Is(absent, fs.ErrNotExist) || errors.As(absent, new(*NotRegularError)) {
		return nil, 0, absent
	}
	content, err := d.bundles.Read(ctx, path)
	if t, other := parseTilePath(path); other == nil {
		content, err = d.restoreThinned(t)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, 0, absent
	}
	if err != nil {
		return nil, 0, fmt.Errorf("%s: %w", path, err)
	}
	return inMemory{bytes.NewReader(content)}, int64(len(content)), nil
}

type inMemory struct{ *bytes.Reader }

func (inMemory) Close() error { return nil }

// restoreThinned reconstructs a partial tile that Log.Thin has removed, by cutting it from the wider tile of the published
// checkpoint.
func (d *Dir) restoreThinned(t tile) ([]byte, error) {
	read := func(path string, limit int64) ([]byte, error) {
		f, size, err := openInside(d.path, path)
		if err != nil {
			return nil, err
		}
		defer func() { _ = f.Close() }()
		return readSized(f, size, limit)
	}
	size, err := publishedSize(read)
	wider := tile{t.level, t.n, widthAt(t.level, t.n, size)}
	if err != nil || wider.width <= t.width || wider.width == tileWidth {
		return nil, fs.ErrNotExist
	}
	content, err := read(wider.path(), wider.limit())
	if err == nil {
		content, err = t.cut(content, wider.width)
	}
	if err != nil {
		return nil, fs.ErrNotExist // the tile is missing, whatever is wrong with the other one
	}
	return content, nil
}
