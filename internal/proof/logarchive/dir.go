package logarchive

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
)

// DirName is the directory of the bundles in a log's directory.
const DirName = "history"

const bundleSuffix = ".bundle"

func folderPath(folder uint64) string {
	return fmt.Sprintf("%s/%012d", DirName, folder*folderRanges*RangeLeaves)
}

func namesPath(folder uint64) string { return folderPath(folder) + "/" + namesFile }

// Path returns the path of the bundle of range n, relative to a log's directory.
func Path(n uint64) string {
	return fmt.Sprintf("%s/%012d%s", folderPath(n/folderRanges), n*RangeLeaves, bundleSuffix)
}

// Dir gives access to the bundles of one log. Any number of goroutines and processes may read the bundles. Only one
// goroutine at a time may pack, move or sweep.
type Dir struct {
	root   string // the log's directory
	bucket Bucket // may be nil

	// Both caches use checksums as keys, so their entries never become stale.
	indexes cache[*index]
	blocks  cache[[]byte]
	last    atomic.Pointer[uint64] // the range of the last read, since most readers go through the log in order
}

// Open returns the Dir for a log's directory, which need not contain any bundles. bucket stores the bundles that have
// been moved off this machine, and may be nil.
func Open(logDir string, bucket Bucket) *Dir {
	return &Dir{root: logDir, bucket: bucket, indexes: cache[*index]{maximum: cachedIndexes}, blocks: cache[[]byte]{maximum: cachedBlocks}}
}

func (d *Dir) at(path string) string { return filepath.Join(d.root, filepath.FromSlash(path)) }

// openFile opens a regular file in the log's directory. The log may be an untrusted copy, so openFile follows no link
// that leaves the directory, and does not block on a pipe.
func (d *Dir) openFile(path string) (*os.File, fs.FileInfo, error) {
	root, err := os.OpenRoot(d.root)
	if err != nil {
		return nil, nil, err
	}
	defer root.Close()
	if info, err := root.Lstat(path); err != nil {
		return nil, nil, err
	} else if !info.Mode().IsRegular() {
		return nil, nil, damaged("it is not a regular file")
	}
	f, err := root.Open(path)
	if err != nil {
		return nil, nil, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, nil, errors.Join(err, f.Close())
	}
	return f, info, nil
}

// listNumbered returns the numbers of the bundles or folders in the directory dir, in ascending order. Each covers as
// many log entries as the argument `leaves` says, and is named after the first of them. An item with the number n is
// listed only if its path equals path(n).
func (d *Dir) listNumbered(dir string, leaves uint64, path func(uint64) string) (all []uint64, err error) {
	entries, err := os.ReadDir(d.at(dir))
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil, nil
	}
	for _, e := range entries {
		first, err := strconv.ParseUint(strings.TrimSuffix(e.Name(), bundleSuffix), 10, 63)
		if err == nil && path(first/leaves) == dir+"/"+e.Name() {
			all = append(all, first/leaves)
		}
	}
	slices.Sort(all)
	return all, err
}

func (d *Dir) folders() ([]uint64, error) {
	return d.listNumbered(DirName, folderRanges*RangeLeaves, folderPath)
}

func (d *Dir) ranges(folder uint64) ([]uint64, error) {
	return d.listNumbered(folderPath(folder), RangeLeaves, Path)
}

// bundle is an opened bundle file, with its trailer and index.
type bundle struct {
	trailer
	*index
	n     uint64
	file  *os.File
	info  fs.FileInfo
	moved bool // the blocks are only in the bucket
}

func (b *bundle) close() { _ = b.file.Close() } // it was only read

// open opens the bundle of range n. A missing bundle counts as damage. If cached is true, the index may come from the
// cache instead of the disk.
func (d *Dir) open(n uint64, cached bool) (_ *bundle, err error) {
	b := &bundle{n: n}
	if b.file, b.info, err = d.openFile(Path(n)); errors.Is(err, fs.ErrNotExist) {
		return nil, damaged("its file is missing")
	} else if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			b.close()
		}
	}()
	size := b.info.Size()
	if b.trailer, err = readTrailer(b.file, size); err != nil {
		return nil, err
	}
	if b.end <= n*RangeLeaves || b.end > (n+1)*RangeLeaves {
		return nil, damaged("its trailer gives the end leaf %d, want %d to %d", b.end, n*RangeLeaves+1, (n+1)*RangeLeaves)
	}
	if cached {
		b.index, _ = d.indexes.get(b.sum)
	}
	if b.index == nil {
		if b.index, err = readIndex(b.file, size, b.trailer); err != nil {
			return nil, err
		}
		d.indexes.add(b.sum, b.index)
	}
	here := size - trailerBytes - b.indexBytes
	if b.moved = here != b.bytes; b.moved && here != 0 {
		return nil, damaged("its blocks have %d bytes, want %d", here, b.bytes)
	}
	return b, nil
}

// Has reports whether range n has a bundle, which may be damaged.
func (d *Dir) Has(n uint64) bool {
	_, err := os.Lstat(d.at(Path(n)))
	return err == nil
}

// End returns the number of the first leaf after the bundle of range n. If the bundle is missing or its trailer is
// invalid, End returns the first leaf of the range.
func (d *Dir) End(n uint64) uint64 {
	first := n * RangeLeaves
	f, info, err := d.openFile(Path(n))
	if err != nil {
		return first
	}
	defer f.Close()
	t, err := readTrailer(f, info.Size())
	if err != nil || t.end < first || t.end > first+RangeLeaves {
		return first
	}
	return t.end
}

// Read returns a packed file. The error wraps fs.ErrNotExist only if no bundle has it.
func (d *Dir) Read(ctx context.Context, name string) ([]byte, error) {
	if !packable(name) {
		return nil, fs.ErrNotExist
	}
	if n := d.last.Load(); n != nil {
		if content, found, _ := d.readIn(ctx, *n, name, false); found { // the search below meets any error again
			return content, nil
		}
	}
	folders, failed := d.folders()
	for _, folder := range slices.Backward(folders) {
		ranges, err := d.candidates(folder, name)
		failed = cmp.Or(failed, err)
		for _, n := range slices.Backward(ranges) {
			content, found, err := d.readIn(ctx, n, name, true)
			if found {
				d.last.Store(&n)
				return content, nil
			}
			failed = cmp.Or(failed, wrapBundleError(n, err))
		}
	}
	return nil, cmp.Or(failed, fs.ErrNotExist)
}

// wrapBundleError adds the path of the bundle of range n to err. It returns nil if err is nil.
func wrapBundleError(n uint64, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("the bundle %s: %w", Path(n), err)
}

// readIn reads a file from one bundle. It downloads from the bucket only if download is true.
func (d *Dir) readIn(ctx context.Context, n uint64, name string, download bool) (content []byte, found bool, err error) {
	b, err := d.open(n, true)
	if err != nil {
		return nil, false, err
	}
	defer b.close()
	at, ok := b.places[name]
	if !ok {
		return nil, false, nil
	}
	plain, ok := d.blocks.get(at.block.sum)
	if !ok || int64(len(plain)) != at.block.plain {
		if b.moved && !download {
			return nil, false, nil
		}
		if plain, err = d.readBlock(ctx, b, at.block); err != nil {
			return nil, false, err
		}
		if len(plain) > blockBytes {
			return plain, true, nil // it is this file alone
		}
		d.blocks.add(at.block.sum, plain)
	}
	return bytes.Clone(plain[at.from:at.to]), true, nil
}

// readBlock reads and unpacks a block, without any cache.
func (d *Dir) readBlock(ctx context.Context, b *bundle, at *block) (stored []byte, err error) {
	if b.moved {
		stored, err = d.download(ctx, b, at.offset, int64(at.stored))
	} else {
		stored, err = readAt(b.file, at.offset, int64(at.stored))
	}
	if err != nil {
		return nil, err
	}
	return at.unpack(stored)
}
