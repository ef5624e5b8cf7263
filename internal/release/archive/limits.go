package archive

const (
	// maxEntries limits the listing in memory. The tarball of Linux has 90,000 entries.
	maxEntries = 200_000
	// maxUnpackedBytes limits the time of a reading. The tarball of Linux has 1.5 GB.
	maxUnpackedBytes = 4 << 30
	// maxRatio is how many times its own size an archive may unpack to, beyond freeBytes. Sources have a ratio near 10, and zeros 1,000 or more.
	maxRatio, freeBytes = 500, 256 << 20
	// maxPathBytes is the longest path or link target that Linux takes.
	maxPathBytes = 4096
	// maxDepth limits the directories of a path, because each is looked up.
	maxDepth = 128
	// maxTextBytes limits the sum of all paths, link targets and faults, and the index of a zip. They stay in memory.
	maxTextBytes = 64 << 20
	// maxHeaderBytes limits a pax header or a GNU long name. npm skips one of more than 1 MiB, and then reads another name.
	maxHeaderBytes = 64 << 10
	// maxWindowBytes is the window that zstd may ask for: that of zstd --ultra -22.
	maxWindowBytes = 128 << 20
	// maxCompressions is 1 because npm and bsdtar undo a second compression, and GNU tar and pip do not.
	maxCompressions = 1
)
