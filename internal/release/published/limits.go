package published

const (
	// maxFileBytes limits a program or a text that is read into memory to name its functions or lines. Kubernetes' programs have half of it.
	maxFileBytes = 256 << 20
	// maxTextBytes limits a text that is compared by its lines.
	maxTextBytes = 16 << 20
	// maxExplained is how many changed files of one archive get a sentence each.
	maxExplained = 20
	// maxNamed is how many functions a sentence names, and maxQuotedLines how many lines it quotes.
	maxNamed, maxQuotedLines = 8, 3
	// maxRewritten is how many functions may differ only in their bytes. If more do, data has moved, and the list would say nothing.
	maxRewritten = 20
)
