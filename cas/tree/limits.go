package tree

import "cmp"

const (
	// MaxNameBytes is NAME_MAX of Linux file systems.
	MaxNameBytes = 255
	// MaxPathBytes limits a path in a tree. It is PATH_MAX minus some room for the directory that contains the tree.
	MaxPathBytes = 3840
	// MaxTargetBytes limits a symlink's target (PATH_MAX, with its NUL).
	MaxTargetBytes = 4095
	// MaxDirectoryBytes limits one encoded Directory: some 100,000 entries.
	MaxDirectoryBytes = 16 << 20
	// MaxDepth limits the depth of directories, and so the recursion over a tree. The deepest
	// usual ones (nested node_modules) stay below 60.
	MaxDepth = 128
	// EpochSeconds is the default modification time of files, in seconds since 1970: 1980-01-01
	// UTC, the earliest time in a zip archive.
	EpochSeconds = 315_532_800
	// MinOffsetSeconds and MaxOffsetSeconds limit how much later than EpochSeconds a file's modification time may be. The
	// minimum is -1, because an outdated output is made one second older than its sources. The maximum leaves room for
	// files of many different ages: each cycle of editing and building needs one more second, which adds up to a few
	// hundred after years.
	MinOffsetSeconds = -1
	MaxOffsetSeconds = 3600
)

// Limits are the limits of a whole expanded tree: a subtree that occurs twice counts twice. Zero
// fields mean those of DefaultLimits.
type Limits struct {
	Entries     int64 // files, directories and symlinks
	Bytes       int64 // of all files
	Directories int64 // distinct Directory messages
	ListBytes   int64 // of all distinct Directory messages, encoded
}

// DefaultLimits are enough for any real project: a Linux source tree has 90,000 entries, 1.5 GB
// and 8 MB of Directory messages.
var DefaultLimits = Limits{Entries: 1_000_000, Bytes: 64 << 30, Directories: 200_000, ListBytes: 256 << 20}

func (l Limits) orDefault() Limits {
	return Limits{
		Entries:     cmp.Or(l.Entries, DefaultLimits.Entries),
		Bytes:       cmp.Or(l.Bytes, DefaultLimits.Bytes),
		Directories: cmp.Or(l.Directories, DefaultLimits.Directories),
		ListBytes:   cmp.Or(l.ListBytes, DefaultLimits.ListBytes),
	}
}

const (
	// maxGrownDirectories limits the parent directories that are created for an action's outputs. It allows two for each of
	// the 125,000 possible outputs. maxGrownBytes limits the size of the rewritten directories, beyond the size of the
	// tree's own directories.
	maxGrownDirectories = 250_000
	maxGrownBytes       = 2 * MaxDirectoryBytes
	// hashers is how many files a scan hashes at the same time. Hashing needs the processor and
	// reading the disk, so it is slightly more than small machines have cores.
	hashers = 4
	// HeadBytes is how much of a file's beginning Options.LeaveOutFile receives. Files that people
	// write by hand are usually shorter.
	HeadBytes = 64 << 10
)
