package diff

import "time"

// These limits bound the cost of comparing two hostile files. Content beyond a limit is reported as "not looked
// inside", and is compared as raw bytes.
const (
	// maxDepth limits how deeply formats may be nested. A .deb with a data.tar.xz with a .jar with
	// classes needs 5.
	maxDepth = 8
	// maxMembers limits the total number of members in all archives of one comparison. Each needs
	// some hundred bytes. The image of a whole system has about as many.
	maxMembers = 400_000
	// maxRecords limits how many PAX records of one tar header are compared.
	maxRecords = 64
	// maxDecompressedBytes limits all decompressed content of one comparison. It is enough for the
	// image of a system.
	maxDecompressedBytes = 8 << 30
	// spoolMemoryBytes is how much of a decompressed content is kept in memory. Longer content
	// goes to an unlinked temporary file.
	spoolMemoryBytes = 4 << 20
	// maxDirectoryBytes limits a zip's central directory and an ELF file's table of sections,
	// which are kept in memory. A hundred thousand members of a zip need 15 MiB.
	maxDirectoryBytes = 32 << 20
	// maxGapBytes limits the bytes between an ELF file's sections that are compared.
	maxGapBytes = 4 << 20
	// maxHiddenBytes limits how many non-zero bytes in the gaps between members are compared by their offset in the file.
	maxHiddenBytes = 64 << 10
	// maxWindowBytes limits the window size of a zstd frame. It is the size that zstd --ultra -22 uses.
	maxWindowBytes = 128 << 20
	// maxNameBytes limits a member's name, and any other text from a header.
	maxNameBytes = 4096

	// maxTableBytes limits the size of each table that is parsed from a program to explain differences. Browsers and
	// kernels have larger tables. DWARF abbreviations have a lower limit, because parsing them costs ten times as much.
	maxTableBytes         = 64 << 20
	maxAbbreviationsBytes = 8 << 20
	// maxTablesBytes limits the total size of the tables that are parsed for one pair of programs.
	maxTablesBytes = 256 << 20
	// maxPlaces limits a program's number of segments times its number of sections, because all sections are searched for
	// each segment. A typical program has 15 segments and 50 sections.
	maxPlaces = 1_000_000
	// maxTableStrings is how many strings one table may have.
	maxTableStrings = 2_000_000
	// maxStringsPerByte limits how many bytes of strings are compared for each byte of data that may refer to strings. A
	// C++ name can have hundreds of bytes, while a reference to it has four.
	maxStringsPerByte = 64
	// maxRoots limits the number of build directories that are tracked for a program: its own directory and those of
	// caches.
	maxRoots = 16

	// maxHashedBytes limits the total content of both sides that is hashed in order to recognise it in lists of digests.
	// Hashing that much takes a few seconds.
	maxHashedBytes = 512 << 20
	// maxReferences limits the number of recorded digests. Six digests are recorded for each content.
	maxReferences = 100_000
	// maxListingsBytes limits the total size of the texts that are saved for a second pass because they may list digests of
	// other files.
	maxListingsBytes = 64 << 20
	// maxSimilar limits how many members whose names differ only in a digest are paired by their content. A container image
	// has at most 127 layers. maxTraits limits the number of hashes that are stored to describe each member.
	maxSimilar = 256
	maxTraits  = 2048
	// maxCompared limits the lookups for pairing members by their content to a few seconds of work.
	maxCompared = 100_000_000

	// readBytes is how much of each side is compared at a time.
	readBytes = 256 << 10
	// maxRanges limits how many different ranges are examined one by one.
	maxRanges = 256
	// rangeGapBytes is the distance below which two differing ranges are merged, because a changed number or string may
	// still have some equal bytes.
	rangeGapBytes = 4
	// contextBytes limits how far to each side of a differing byte the enclosing string is read.
	contextBytes = 512
	// maxWordsBytes is how much of each side is searched for strings, from the first
	// difference on.
	maxWordsBytes = 8 << 20
	// minWordBytes is the shortest run of printable characters taken for a string,
	// as strings(1) does.
	minWordBytes = 4
	// minDenseBytes is the minimum number of bytes needed to recognise compressed data. That many random bytes have an
	// entropy of about 7.8 bits per byte. Data with an entropy above denseBits counts as compressed.
	minDenseBytes = 1 << 10
	denseBits     = 7.5
	// maxTextBytes is the longest file compared by lines.
	maxTextBytes = 32 << 20
	// maxLines limits the number of different lines on each side that are examined.
	maxLines = 500_000
	// maxAlignLines limits the lines on each side for which a longest common subsequence is computed, because the work is
	// the product of the two counts. Beyond the limit, lines are paired by position.
	maxAlignLines = 1500
	// maxPairs is how many differing pairs of lines or strings are classified.
	maxPairs = 2000
	// maxPairBytes limits the part of a line or string that is classified, around the first
	// difference.
	maxPairBytes = 4 << 10
	// maxJudgedBytes limits how much text of one file is searched for causes. Searching that much takes a few seconds.
	maxJudgedBytes = 1 << 20
	// maxDateBytes is an upper bound for the length of a date, including its time and the full name of its time zone.
	maxDateBytes = 128
	// aroundBytes is the amount of context on each side of a time or number that is used to classify it.
	aroundBytes = 128
	// maxTokensBytes is the maximum length of a line whose lists are compared without regard to order.
	maxTokensBytes = 1 << 20
	// maxPartsDepth limits how deeply nested lists in a line are parsed.
	maxPartsDepth = 32

	// maxEvidence limits how many findings of one cause are kept for one place. The others are
	// counted.
	maxEvidence = 5
	// maxQuotedBytes limits the text from a file that a finding repeats.
	maxQuotedBytes = 160
	// maxChildren limits how many different members of one archive are explained. The others are
	// counted.
	maxChildren = 200
	// maxPaths limits how many differing paths of two trees are explained.
	maxPaths = 1000
	// maxEntries is how many paths a tree may have.
	maxEntries = 1_000_000

	// diffoscopeTimeout and maxDiffoscopeBytes limit the time and output of diffoscope.
	diffoscopeTimeout  = 5 * time.Minute
	maxDiffoscopeBytes = 4 << 20
	// diffoscopeForRestTimeout limits diffoscope's time under Options.DiffoscopeForRest. It is shorter than
	// diffoscopeTimeout, because the user did not ask for diffoscope.
	diffoscopeForRestTimeout = time.Minute
	// maxExportBytes limits the total size of the temporary files that are written for diffoscope.
	maxExportBytes = 4 << 30
)
