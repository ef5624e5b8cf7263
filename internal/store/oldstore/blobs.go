package oldstore

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"gavel/cas"
	"gavel/cas/disk"
	"gavel/internal/store/kv"
	"gavel/internal/store/oldstore/oldblobs"
	"gavel/internal/store/smallblobs"
)

// moveFiles migrates the blobs of an old store that has one file for each blob, at blobs/ab/HASH. It also migrates the
// files swept/HASH. These are blobs that an interrupted cleanup had set aside, before it decided whether to delete
// them.
func moveFiles(ctx context.Context, from *source, name string, to Target, large *disk.Store, t kv.Table) error {
	w := to.writer(t)
	var linked []cas.Digest
	link := func() error {
		defer func() { linked = linked[:0] }()
		return cas.Parallel(ctx, linksAtOnce, linked, func(ctx context.Context, d cas.Digest) error {
			_, err := large.LinkFrom(ctx, filepath.Join(from.dir, name), d)
			return err
		})
	}
	flush := func() error { return errors.Join(link(), w.Flush()) }
	for _, below := range []string{"blobs", "swept"} {
		err := from.files(ctx, name+"/"+below, flush, func(f oldFile) error {
			d, err := cas.NewDigest(filepath.Base(f.path), f.size)
			switch {
			case err != nil || d.Size == 0:
				return nil // the file is no blob
			case smallblobs.Takes(d.Size):
				content, err := f.read()
				return w.Add(d, content, f.modified, err)
			case below == "swept":
				return copySwept(ctx, filepath.Join(from.dir, name, below, f.path), d, large)
			}
			if linked = append(linked, d); len(linked) < 16*linksAtOnce {
				return nil
			}
			return link()
		})
		if err != nil {
			return err
		}
	}
	return flush()
}

// linksAtOnce is the number of large blobs that are linked into the new store concurrently, so that their disk waits
// overlap.
const linksAtOnce = 16

func copySwept(ctx context.Context, path string, d cas.Digest, to *disk.Store) error {
	f, err := os.Open(path)
	if err != nil {
		return ignoreAbsent(err)
	}
	defer f.Close()
	if err := to.Put(ctx, d, f); !errors.Is(err, cas.ErrDigestMismatch) {
		return err
	}
	return nil
}

func movePacks(ctx context.Context, from *source, to Target) error {
	walk, err := from.walks.Begin(oldblobs.PacksDir)
	if err != nil {
		return err
	}
	return oldblobs.CopyPacks(ctx, filepath.Join(from.dir, oldblobs.PacksDir), to.writer(kv.Blobs), walk)
}

func (to Target) writer(t kv.Table) *oldblobs.Writer {
	return &oldblobs.Writer{Rows: smallblobs.New(to.DB, t, 0), Log: to.Log}
}
