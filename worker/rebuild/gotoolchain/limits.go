package gotoolchain

const (
	// maxFiles and maxBytes bound the unpacked module of a toolchain. A typical one has
	// 12,000 files with 220 MB.
	maxFiles = 100_000
	maxBytes = 2 << 30
	// maxAnswerBytes bounds the output of the go command.
	maxAnswerBytes = 1 << 20
	// shownErrorLines is how many lines of the go command's output an error message includes.
	shownErrorLines = 6

	// The limits of a build. The compiler is built three times, and the files that this
	// writes are in memory.
	timeoutMillis = 7_200_000
	memoryBytes   = 8 << 30
	diskBytes     = 4 << 30
	pids          = 2048
)
