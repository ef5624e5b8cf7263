package published

const (
	// maxTextBytes limits a file that is read into memory, for its metadata or for a diff. A large configure has 2 MiB.
	maxTextBytes = 16 << 20
	// keptBytes limits the content that the first pass over an archive keeps in memory. The limit applies separately to
	// metadata and to other files. Most packages are smaller, and so need no second pass.
	keptBytes = 16 << 20
	// diffBytes limits the content that one pass keeps for diffs.
	diffBytes = 48 << 20
	// maxPasses limits how many times an archive is read again to fetch a metadata file whose content is not in memory.
	maxPasses = 8
	// maxLinks is how many links Linux follows in one path.
	maxLinks = 40
	// pathsAtOnce limits the paths in one git command line, to stay below Windows' limit of 32,000 characters.
	pathsAtOnce = 100
	// maxSignatureBytes limits a signature that is skipped. A Sigstore bundle has some 10 KiB.
	maxSignatureBytes = 32 << 10
	// maxChecksumsBytes limits a list of checksums that is skipped. That is enough for 1,000 files with SHA-512.
	maxChecksumsBytes = 256 << 10
	// terminalDiffLines limits all diffs of a text report together, and memberDiffLines the diff of one member. Diffs that are cut
	// use only the first half. lineRunes limits one line, because minified code has no line ends.
	terminalDiffLines, memberDiffLines, lineRunes = 500, 80, 300
	// headNames is how many files a summary line at the top of a report names. The list below the summary has all of them.
	headNames = 8
)
