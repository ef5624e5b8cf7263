package logarchive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"gavel/internal/base/durable"
)

// tempPrefix is the name prefix of files that are still being written. Backups skip such files.
const tempPrefix = ".packing-"

// Pack packs the files of one range of log leaves into a bundle, and then removes the original files. The bundle covers
// the leaves from the start of the range up to, but not including, the index `end`. It replaces any earlier bundle of
// that range.
//
// The callback `fill` must add all files of these leaves, and may read them from the earlier bundle. If it fails,
// nothing is changed.
func (d *Dir) Pack(end uint64, fill func(add func(name string, content []byte) error) error) error {
	n := (end - 1) / RangeLeaves
	var names []string
	err := d.write(Path(n), func(to io.Writer) error {
		w, err := newWriter(to)
		if err != nil {
			return err
		}
		if err := fill(w.add); err != nil {
			return err
		}
		if err := w.finish(end); err != nil {
			return err
		}
		// A crash after this leaves names of files that are not packed. Readers find those files first.
		names = w.index.names()
		return d.addNames(n, names)
	})
	if err != nil {
		return wrapBundleError(n, err)
	}
	// A crash from here on leaves files beside their bundle, which Sweep removes.
	for _, name := range names {
		if err := os.Remove(d.at(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// write durably replaces a file in a folder of bundles with the bytes that fill writes.
func (d *Dir) write(path string, fill func(io.Writer) error) error {
	folder := filepath.Dir(d.at(path))
	for _, dir := range []string{filepath.Dir(folder), folder} {
		if err := os.Mkdir(dir, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
		if err := durable.SyncDir(filepath.Dir(dir)); err != nil { // one that exists may be left from a crash
			return err
		}
	}
	return durable.File{Temp: tempPrefix + "*", Mode: 0o644}.Stream(d.at(path), fill)
}

// Sweep cleans up after a crash. It removes unfinished bundles, and unpacked files that are already in a bundle on this
// machine.
func (d *Dir) Sweep(ctx context.Context) error {
	folders, err := d.folders()
	if err != nil || len(folders) == 0 {
		return err
	}
	for _, folder := range folders {
		err = errors.Join(err, d.removeIf(ctx, folderPath(folder), func(name string) bool { return strings.HasPrefix(name, tempPrefix) }))
		// A crash may have come between the rename of a bundle and its sync.
		if err := durable.SyncDir(d.at(folderPath(folder))); err != nil {
			return err
		}
	}
	here := Open(d.root, nil)
	for _, dir := range packedDirs {
		err = errors.Join(err, d.removeIf(ctx, dir, func(name string) bool {
			_, err := here.Read(ctx, dir+"/"+name)
			return err == nil
		}))
	}
	return err
}

// removeIf removes the files in dir for which needless returns true. It reads the directory in batches, because there
// may be millions of files.
func (d *Dir) removeIf(ctx context.Context, dir string, needless func(name string) bool) error {
	f, err := os.Open(d.at(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	for ctx.Err() == nil {
		names, err := f.Readdirnames(1024)
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		for _, name := range names {
			if !needless(name) {
				continue
			}
			if err := os.Remove(d.at(dir + "/" + name)); err != nil {
				return fmt.Errorf("removing the files that were packed: %w", err)
			}
		}
	}
	return ctx.Err()
}
