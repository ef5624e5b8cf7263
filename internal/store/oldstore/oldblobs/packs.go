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

	"gavel/internal/store/oldstore/migrationprogress"
	"gavel/internal/store/smallblobs"
)

// PacksDir is the subdirectory of an old store that contains its pack files.
const PacksDir = "packs/blobs"

const catalogName, packSuffix = "catalog", ".pack"

// CopyPacks writes the blobs of the packs in dir, pack by pack. They are on the disk when it returns. walk may be nil.
// The directory need not exist. It holds:
//
//	catalog   for each blob its pack, its offset there, and its last use
//	N.pack    the blobs that came together, one after the other
func CopyPacks(ctx context.Context, dir string, w *Writer, walk *migrationprogress.Walk) error {
	raw, err := os.ReadFile(filepath.Join(dir, catalogName))
	if err := ignoreAbsent(err); err != nil {
		return fmt.Errorf("reading a blob catalog: %w", err)
	}
	all := ParseCatalog(raw)
	slices.SortFunc(all, func(a, b Entry) int {
		return cmp.Or(cmp.Compare(a.Pack, b.Pack), cmp.Compare(a.Offset, b.Offset))
	})
	for _, c := range all {
		place := fmt.Sprintf("%016x/%016x", c.Pack, c.Offset)
		if !smallblobs.Takes(c.Digest.Size) || walk.Passed(place) {
			continue
		}
		if err := walk.Reach(place, w.Flush); err != nil {
			return err
		}
		content, err := readPacked(dir, c)
		if err := cmp.Or(ctx.Err(), w.Add(c.Digest, content, c.Used, err)); err != nil {
			return err
		}
	}
	return w.Flush()
}

// readPacked returns a small blob's bytes from its pack file. The result is shorter than the blob if the pack is truncated.
func readPacked(dir string, c Entry) ([]byte, error) {
	f, err := os.Open(fmt.Sprintf("%s/%016x%s", dir, c.Pack, packSuffix))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	content := make([]byte, c.Digest.Size)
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
