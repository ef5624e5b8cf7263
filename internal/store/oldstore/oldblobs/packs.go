package oldblobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"gavel/cas"
	"gavel/internal/store/oldstore/oldcatalog"
	"gavel/internal/store/oldstore/resume"
	"gavel/internal/store/smallblobs"
)

// PacksDir is the subdirectory of an old store that contains its pack files.
const PacksDir = "packs/blobs"

const catalogName, packSuffix = "catalog", ".pack"

// Packs is a directory to which other processes may add:
//
//	catalog   for each blob its pack, its offset there, and its last use
//	N.pack    the blobs that came together, one after the other
type Packs struct {
	dir     string
	catalog *oldcatalog.Catalog
}

// OpenPacks returns the packs in dir, which need not exist.
func OpenPacks(dir string) *Packs {
	return &Packs{dir, oldcatalog.New(filepath.Join(dir, catalogName))}
}

// Close frees the catalog.
func (p *Packs) Close() error { return p.catalog.Close() }

// Get returns a blob, or nil if it is absent or damaged.
func (p *Packs) Get(d cas.Digest) ([]byte, error) {
	err := p.catalog.Follow()
	at := oldcatalog.Change{Key: oldcatalog.KeyOf(d)}
	var ok bool
	if at.Entry, ok = p.catalog.Get(at.Key); err != nil || !ok || !smallblobs.Takes(d.Size) {
		return nil, err
	}
	content, err := p.read(at)
	if err != nil || cas.Of(content) != d {
		return nil, ignoreAbsent(err)
	}
	return content, nil
}

// CopyTo writes the blobs that the catalog names, pack by pack. They are on the disk when it returns. walk may be nil.
func (p *Packs) CopyTo(ctx context.Context, w *Writer, walk *resume.Walk) error {
	if err := p.catalog.Follow(); err != nil {
		return err
	}
	all := p.catalog.All()
	slices.SortFunc(all, func(a, b oldcatalog.Change) int {
		return cmp.Or(cmp.Compare(a.Pack, b.Pack), cmp.Compare(a.Offset, b.Offset))
	})
	for _, c := range all {
		place := fmt.Sprintf("%016x/%016x", c.Pack, c.Offset)
		if !smallblobs.Takes(c.Size) || walk.Passed(place) {
			continue
		}
		if err := walk.Reach(place, w.Flush); err != nil {
			return err
		}
		content, err := p.read(c)
		if err := cmp.Or(ctx.Err(), w.Add(c.Digest(), content, c.Time(), err)); err != nil {
			return err
		}
	}
	return w.Flush()
}

// read returns a small blob's bytes from its pack file. The result is shorter than the blob if the pack is truncated.
func (p *Packs) read(c oldcatalog.Change) ([]byte, error) {
	f, err := os.Open(fmt.Sprintf("%s/%016x%s", p.dir, c.Pack, packSuffix))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	content := make([]byte, c.Size)
	n, err := f.ReadAt(content, int64(c.Offset))
	if err == io.EOF {
		err = nil
	}
	return content[:n], err
}

func ignoreAbsent(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
