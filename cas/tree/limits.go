package tree

import "cmp"

const (
	// MaxNameBytes is NAME_MAX of Linux file systems.
	MaxNameBytes = 255
	// MaxPathBytes is PATH_MAX less room for the directory a tree is put under.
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
	// MinOffsetSeconds and MaxOffsetSeconds limit the distance of a file's modification time from
	// EpochSeconds. An output that must be built again is one second older. A directory that was
	// edited and built many times in turns needs one second for each turn, some hundred after
	// years.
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
	// maxGrownDirectories limits the directories that lead to the outputs of an action: two for each
	// of the 125,000 outputs that it may have. maxGrownBytes is how much more than the tree's own
	// listings may be written for them.
	maxGrownDirectories = 250_000
	maxGrownBytes       = 2 * MaxDirectoryBytes
	// hashers is how many files a scan hashes at the same time. Hashing needs the processor and
	// reading the disk, so it is slightly more than small machines have cores.
	hashers = 4
	// HeadBytes is how much of a file's beginning Options.LeaveOutFile receives. Files that people
	// write by hand are usually shorter.
	HeadBytes = 64 << 10
)
