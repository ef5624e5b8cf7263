package tree

import "io/fs"

// Options are the settings of scans, uploads and downloads.
type Options struct {
	Limits Limits
	// Progress, if set, is called during the work, one call at a time. Its numbers never decrease.
	Progress func(Progress)
	// Without lists names to leave out at the top level of a local directory, such as .git. Deeper entries with these names
	// are kept.
	Without []string
	// LeaveOut, if set, reports whether to leave out an entry of a local directory; a directory is
	// left out with all its content. It is called before the entry is read, with its path in the
	// directory, one call at a time.
	LeaveOut func(path string, info fs.FileInfo) (bool, error)
	// LeaveOutFile, if set, reports whether to leave out a file because of its content. head is
	// its beginning, up to HeadBytes. It is called from several goroutines.
	LeaveOutFile func(path string, info fs.FileInfo, head []byte) bool
	// Instead maps the paths of local files and symlinks to replacements, which are used in their place. The callback
	// Options.LeaveOut may add entries to the map.
	Instead map[string]Instead
	// OffsetSeconds, if set, returns how much later than EpochSeconds a file was modified. It is
	// called after every file was read.
	OffsetSeconds func(path string) int64
	// Alone says that the download's directory is new or empty. Symlinks are then checked with CheckAlone, which is less
	// strict than CheckEntries.
	Alone bool
}

// Instead is a replacement for a file or a link of a local directory.
type Instead struct {
	// File is a regular file elsewhere whose content is used.
	File string
	// Target makes the entry a symbolic link, if File is empty.
	Target string
}

// Progress says how far an upload or download has come.
type Progress struct {
	Files, HashedFiles int   // in the local directory
	Bytes, HashedBytes int64 // of those
	// Blobs and BlobBytes are the number and size of the blobs to transfer. They are known once the receiver has said which
	// blobs it needs. MovedBlobs and MovedBlobBytes count the blobs transferred so far.
	Blobs, MovedBlobs         int
	BlobBytes, MovedBlobBytes int64
}

func (o Options) report(p Progress) {
	if o.Progress != nil {
		o.Progress(p)
	}
}
