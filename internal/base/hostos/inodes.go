//go:build linux || darwin

package hostos

import (
	"math"
	"syscall"
)

const (
	// A worker's builds and its own files need one part in spareParts of a disk's inodes, up to mostSpareInodes.
	spareParts      = 8
	mostSpareInodes = 4096
	// Caches leave one part in marginParts free, up to mostMarginInodes. So outputs of builds do not fill the disk.
	marginParts      = 4
	mostMarginInodes = 16384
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
func (i Inodes) Spare() int64 { return min(i.Total/spareParts, mostSpareInodes) }

// Full reports whether too few inodes are free for builds.
func (i Inodes) Full() bool { return i.Free < i.Spare() }

// Short reports whether a cache must trim before it takes more inodes.
func (i Inodes) Short(more int64) bool {
	return i.Total > 0 && i.Free-more < min(i.Total/marginParts, mostMarginInodes)
}
