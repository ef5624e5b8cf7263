package published

const (
	// maxMembers limits the files of an archive, and maxUnpackedBytes their content, which is written to a temporary directory.
	maxMembers, maxUnpackedBytes = 200_000, 4 << 30
	// maxWindowBytes is the window that zstd may ask for: that of zstd --ultra -22.
	maxWindowBytes = 128 << 20
	// maxFileBytes limits a program or a text that is read into memory to name its functions or lines. Kubernetes' programs have half of it.
	maxFileBytes = 256 << 20
	// maxTextBytes limits a text that is compared by its lines.
	maxTextBytes = 16 << 20
	// maxExplained is how many changed files of one archive get a sentence each.
	maxExplained = 20
	// maxNamed is how many files or functions a sentence names, and maxQuotedLines how many lines it quotes.
	maxNamed, maxQuotedLines = 8, 3
	// maxRewritten is how many functions may differ only in their bytes. If more do, data has moved, and the list would say nothing.
	maxRewritten = 20
)
