package logarchive

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"io/fs"
	"maps"
	"slices"

	"gavel/internal/base/machinefault"
)

// Check verifies every block of the bundle of range n, including blocks in the bucket. The error wraps ErrDamaged if
// the range must be packed again. pace, unless nil, is called with the size of each block, and stops the check by
// returning false.
func (d *Dir) Check(ctx context.Context, n uint64, pace func(bytes int64) bool) error {
	b, err := d.open(n, false)
	if err != nil {
		return wrapBundleError(n, err)
	}
	defer b.close()
	return wrapBundleError(n, d.check(ctx, b, pace))
}

func (d *Dir) check(ctx context.Context, b *bundle, pace func(int64) bool) error {
	for i := range b.blocks {
		if _, err := d.readBlock(ctx, b, &b.blocks[i]); err != nil {
			return err
		}
		if pace != nil && !pace(int64(b.blocks[i].stored)) {
			break
		}
	}
	return nil
}

// MendNames rebuilds each folder's names file (its index of file names) if that file is damaged or missing. It returns
// the paths of the rebuilt files. A folder with a damaged bundle is skipped until that bundle is packed again.
func (d *Dir) MendNames() (mended []string, err error) {
	folders, err := d.folders()
	for _, folder := range folders {
		if _, err := d.readNames(folder, 0, shards); err == nil {
			continue
		} else if machinefault.Is(err) {
			return mended, err
		}
		all, unread := d.namesInBundles(folder, noRange)
		if unread != nil || len(all) == 0 {
			continue
		}
		if err := d.writeNames(folder, all); err != nil {
			return mended, err
		}
		mended = append(mended, namesPath(folder))
	}
	return mended, err
}

// Unpacked converts the listing of a copy of a log into the listing that the copy would have without packing. paths
// must be sorted, and contain all files and all empty directories, the latter with a trailing slash.
//
// A bundle or names file stays in the result if it is corrupt. A bundle also stays if one of its files exists elsewhere
// with different content.
func (d *Dir) Unpacked(ctx context.Context, paths []string) ([]string, error) {
	folders, err := d.folders()
	if err != nil || len(folders) == 0 {
		return paths, err
	}
	explained := map[string]bool{}
	for _, dir := range packedDirs {
		explained[dir+"/"] = true
	}
	packed := map[string][32]byte{}
	for _, folder := range folders {
		_, err := d.readNames(folder, 0, shards)
		explained[namesPath(folder)], explained[folderPath(folder)+"/"] = err == nil, true
		ranges, err := d.ranges(folder)
		if err != nil {
			return nil, err
		}
		for _, n := range ranges {
			digests, err := d.digests(ctx, n)
			if err != nil && !errors.Is(err, ErrDamaged) {
				return nil, wrapBundleError(n, err)
			}
			explained[Path(n)] = err == nil
			for name, digest := range digests {
				if other, twice := packed[name]; twice && other != digest || d.isShadowed(name, digest) {
					explained[Path(n)] = false
				}
				packed[name] = digest
			}
		}
	}
	paths = slices.AppendSeq(slices.DeleteFunc(slices.Clone(paths), func(p string) bool { return explained[p] }), maps.Keys(packed))
	slices.Sort(paths)
	return slices.Compact(paths), nil
}

// digests checks a bundle, and returns the SHA-256 of each of its files.
func (d *Dir) digests(ctx context.Context, n uint64) (map[string][32]byte, error) {
	b, err := d.open(n, false)
	if err != nil {
		return nil, err
	}
	defer b.close()
	all := map[string][32]byte{}
	for i := range b.blocks {
		plain, err := d.readBlock(ctx, b, &b.blocks[i])
		if err = cmp.Or(ctx.Err(), err); err != nil {
			return nil, err
		}
		for _, f := range b.blocks[i].files {
			all[f.name] = sha256.Sum256(plain[b.places[f.name].from:b.places[f.name].to])
		}
	}
	return all, nil
}

// isShadowed reports whether an unpacked file with this name exists, and has a different SHA-256 or cannot be read. Such a
// file would hide the packed one.
func (d *Dir) isShadowed(name string, digest [32]byte) bool {
	f, _, err := d.openFile(name)
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}
	defer f.Close()
	h := sha256.New()
	_, err = io.Copy(h, io.LimitReader(f, maxFileBytes+1))
	return err != nil || [32]byte(h.Sum(nil)) != digest
}
