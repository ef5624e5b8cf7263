package oldstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"gavel/cas"
	"gavel/cas/catalog"
	"gavel/cas/disk"
	"gavel/internal/kv"
	"gavel/internal/smallblobs"
)

// packedBlobs has a catalog, and the packs that it names by their numbers.
const packedBlobs = "packs/blobs"

// moveFiles moves a store of files: blobs/ab/HASH, and swept/HASH for a blob that a sweep had not decided on.
func moveFiles(ctx context.Context, from *source, name string, to Target, large *disk.Store, t kv.Table) error {
	w := blobWriter{rows: smallblobs.New(to.DB, t, 0), log: to.Log}
	var linked []cas.Digest
	link := func() error {
		defer func() { linked = linked[:0] }()
		return cas.Parallel(ctx, linksAtOnce, linked, func(ctx context.Context, d cas.Digest) error {
			_, err := large.LinkFrom(ctx, filepath.Join(from.dir, name), d)
			return err
		})
	}
	for _, below := range []string{"blobs", "swept"} {
		err := from.files(ctx, name+"/"+below, func(f oldFile) error {
			d, err := cas.NewDigest(filepath.Base(f.path), f.size)
			switch {
			case err != nil || d.Size == 0:
				return nil // the file is no blob
			case smallblobs.Takes(d.Size):
				content, err := f.read()
				return w.add(d, content, f.modified, err)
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
	return errors.Join(link(), w.flush())
}

const (
	// linksAtOnce is how many large blobs wait for the disk together.
	linksAtOnce = 16
	// batchBytes is about how much of small blobs is written with one sync.
	batchBytes = 1 << 20
)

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

// movePacks moves the blobs that the catalog names, pack by pack.
func movePacks(ctx context.Context, from *source, to Target) error {
	dir := filepath.Join(from.dir, packedBlobs)
	all, err := readCatalog(filepath.Join(dir, "catalog"))
	if err != nil {
		return err
	}
	slices.SortFunc(all, func(a, b catalog.Change) int {
		return cmp.Or(cmp.Compare(a.Pack, b.Pack), cmp.Compare(a.Offset, b.Offset))
	})
	w := blobWriter{rows: smallblobs.New(to.DB, kv.Blobs, 0), log: to.Log}
	for _, c := range all {
		if !smallblobs.Takes(c.Size) {
			continue
		}
		content, err := readPacked(dir, c)
		if err := cmp.Or(ctx.Err(), w.add(c.Digest(), content, c.Time(), err)); err != nil {
			return err
		}
	}
	return w.flush()
}

// readPacked returns what a pack has at the place of a small blob. It is shorter if the pack ends before.
func readPacked(dir string, c catalog.Change) ([]byte, error) {
	f, err := os.Open(fmt.Sprintf("%s/%016x.pack", dir, c.Pack))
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

// blobWriter writes small blobs in batches.
type blobWriter struct {
	rows *smallblobs.Store
	log  *slog.Logger

	blobs []cas.Content
	used  []time.Time
	bytes int
}

// add takes a blob with the error of reading it. A blob that is gone or damaged is left out: the old store would not
// have served it either.
func (w *blobWriter) add(d cas.Digest, content []byte, used time.Time, reading error) error {
	switch {
	case errors.Is(reading, fs.ErrNotExist):
		return nil
	case reading != nil && !errors.Is(reading, syscall.EIO):
		return reading
	case cas.Of(content) != d:
		w.log.Warn("a blob of the old store is damaged, so it must be uploaded again", "blob", d.String())
		return nil
	}
	w.blobs, w.used = append(w.blobs, cas.Content{Digest: d, Data: content}), append(w.used, used)
	if w.bytes += len(content) + len(d.Hash); w.bytes < batchBytes {
		return nil
	}
	return w.flush()
}

func (w *blobWriter) flush() error {
	err := w.rows.Restore(w.blobs, w.used)
	w.blobs, w.used, w.bytes = nil, nil, 0
	return err
}
