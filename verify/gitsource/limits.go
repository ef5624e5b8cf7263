package gitsource

const (
	// maxTreeBytes limits one Git tree object: some 400,000 entries.
	maxTreeBytes = 16 << 20
	// maxCommitBytes limits a commit object; only its first line is read.
	maxCommitBytes = 1 << 20
	// maxTargetBytes limits a symbolic link's target: PATH_MAX, with its NUL.
	maxTargetBytes = 4095
	// maxDepth limits the depth of directories, as in an input tree.
	maxDepth = 128
	// maxEntries limits the entries of the whole tree, as in an input tree. A subtree that occurs
	// twice counts twice.
	maxEntries = 1_000_000
	// maxBytes limits the total size of all files. A file that occurs twice counts twice.
	maxBytes = 64 << 30
	// maxTextBytes is the size up to which a file may be treated as a text with converted line endings. gavel submit uses
	// the same limit.
	maxTextBytes = 64 << 20
)
