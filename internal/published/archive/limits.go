package archive

const (
	// maxEntries limits the entries of an archive, because the listing stays in memory. The tarball of Linux has 90,000
	// entries.
	maxEntries = 200_000
	// maxUnpackedBytes limits an archive's unpacked size, and so the time to read it. The tarball of Linux has 1.5 GB.
	maxUnpackedBytes = 4 << 30
	// maxRatio limits an archive's compression ratio. The first freeBytes of unpacked data do not count. Source code has a
	// ratio near 10, and a run of zeros 1,000 or more.
	maxRatio, freeBytes = 500, 256 << 20
	// maxPathBytes is the longest path or link target that Linux takes.
	maxPathBytes = 4096
	// maxDepth limits the number of directories in the path of an archive's entry. The check of an entry looks up each of
	// its parent directories, so deeper paths would make that check slow.
	maxDepth = 128
	// maxTextBytes limits the sum of all paths, link targets and faults, and the index of a zip. They stay in memory.
	maxTextBytes = 64 << 20
	// maxHeaderBytes limits a pax header or a GNU long name. npm skips a header of more than 1 MiB, and would then use a
	// different name than other programs.
	maxHeaderBytes = 64 << 10
	// maxWindowBytes limits the decompression window of a zstd stream. It is the window of zstd --ultra -22.
	maxWindowBytes = 128 << 20
	// maxCompressions is how many layers of compression an archive may have. Programs disagree about a second layer: npm
	// and bsdtar decompress it, but GNU tar and pip do not.
	maxCompressions = 1
)
