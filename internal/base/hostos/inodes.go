//go:build linux || darwin

package hostos

import (
	"math"
	"syscall"
)

const (
	// A worker needs 1/spareParts of a disk's inodes free for its builds and its own files, but at most maxSpareInodes.
	spareParts     = 8
	maxSpareInodes = 4096
	// Caches leave a margin of a disk's inodes free, so that the outputs of builds do not use up the rest. The margin is
	// 1/marginParts of all inodes, but at most maxMarginInodes.
	marginParts     = 4
	maxMarginInodes = 16384
)

// Inodes counts the inodes of a file system. Each file, directory and link takes one. Both counts are 0 if the file
// system has no limit, as btrfs, or does not tell.
type Inodes struct{ Total, Free int64 }

// InodesOf returns the inodes of the file system that has dir. A failure gives the zero value.
func InodesOf(dir string) Inodes {
	var s syscall.Statfs_t
	if syscall.Statfs(dir, &s) != nil {
		return Inodes{}
	}
	return countInodes(s.Files, s.Ffree)
}

func countInodes(total, free uint64) Inodes {
	if total == 0 || total > math.MaxInt64 || free > total { // network file systems make up such counts
		return Inodes{}
	}
	return Inodes{int64(total), int64(free)}
}

// Spare returns how many inodes must be free for builds.
func (i Inodes) Spare() int64 { return min(i.Total/spareParts, maxSpareInodes) }

// Full reports whether too few inodes are free for builds.
func (i Inodes) Full() bool { return i.Free < i.Spare() }

// Short reports whether using `more` additional inodes would leave less than the margin free. A cache must then be
// trimmed first.
func (i Inodes) Short(more int64) bool {
	return i.Total > 0 && i.Free-more < min(i.Total/marginParts, maxMarginInodes)
}

// ShortForImage reports whether there are probably too few free inodes to unpack an image of the given size.
func (i Inodes) ShortForImage(bytes int64) bool {
	const bytesPerInode = 8 << 10 // half of the mean size of a file in Debian, so the estimate is seldom too low
	return i.Short(bytes / bytesPerInode)
}
