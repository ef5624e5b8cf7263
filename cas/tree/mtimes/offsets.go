// Package mtimes decides which modification times in a local directory matter to a build. It replaces the real times with
// offsets of as few seconds as possible.
//
// A product is a file that a build made, such as an object file. A product that is older than a source file stays
// older, so that make builds the product again. If no product is older than any source file, all files get the same
// time.
//
// The package never reads files. The caller passes their names, times and first bytes.
package mtimes

import (
	"cmp"
	"slices"
	"time"

	"gavel/cas/tree"
)

// File is a regular file of a directory.
type File struct {
	Path     string
	Modified time.Time
	Product  bool // made by a build; see Product
}

// Offsets returns each file's new modification time by path, in seconds as in tree.Entry.OffsetSeconds. Files with the
// offset 0 are not in the map.
//
// Offsets goes through the files from oldest to newest. It adds one second whenever a source file follows a product,
// which is a file that a build made. Files with the same local time get the same offset, because make does not rebuild
// a product that is as old as its source.
func Offsets(files []File) map[string]int64 {
	files = slices.Clone(files)
	slices.SortFunc(files, func(a, b File) int {
		if c := a.Modified.Compare(b.Modified); c != 0 || a.Product == b.Product {
			return cmp.Or(c, cmp.Compare(a.Path, b.Path))
		}
		if b.Product {
			return -1
		}
		return 1
	})
	second, stale := int64(0), false // stale: a product already has this second
	seconds := make([]int64, len(files))
	for i, f := range files {
		if stale && !f.Product {
			second, stale = second+1, false
		}
		stale = stale || f.Product
		seconds[i] = second
	}
	// If more seconds are needed than a tree allows, the oldest products all become older than
	// every source. Then they are built again, which is slower but correct.
	tooMany := max(second-tree.MaxOffsetSeconds, 0)
	offsets := map[string]int64{}
	for i, f := range files {
		at := seconds[i] - tooMany
		if at < 0 {
			at = 0
			if f.Product {
				at = tree.MinOffsetSeconds
			}
		}
		if at != 0 {
			offsets[f.Path] = at
		}
	}
	return offsets
}
