package compare

const (
	// maxFileBytes limits the size of a program or a text that is read into memory to compare its functions or lines. The
	// programs of Kubernetes are half that size.
	maxFileBytes = 256 << 20
	// maxTextBytes limits a text that is compared by its lines.
	maxTextBytes = 16 << 20
	// maxExplained is how many changed files of one archive get a sentence each.
	maxExplained = 20
	// maxNamed is how many functions a sentence names, and maxQuotedLines how many lines it quotes.
	maxNamed, maxQuotedLines = 8, 3
	// maxRewritten limits how many functions are listed whose code differs between two programs although its size is equal.
	// If there are more, the likely cause is that data has moved, which changes addresses in many functions. A list would
	// then be meaningless.
	maxRewritten = 20
)
