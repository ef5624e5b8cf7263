package diff

import "time"

// Limits for what two hostile files can cost. What is beyond a limit is reported as "not looked
// inside", and compared as bytes.
const (
	// maxDepth limits how deeply formats may be nested. A .deb with a data.tar.xz with a .jar with
	// classes needs 5.
	maxDepth = 8
	// maxMembers limits the total number of members in all archives of one comparison. Each needs
	// some hundred bytes. The image of a whole system has about as many.
	maxMembers = 400_000
	// maxRecords is how many further records of one tar header are compared.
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
	// maxHiddenBytes is up to how many such bytes are compared by place.
	maxHiddenBytes = 64 << 10
	// maxWindowBytes is the window that a zstd frame may ask for:
	// what zstd --ultra -22 uses.
	maxWindowBytes = 128 << 20
	// maxNameBytes limits a member's name, and any other text from a header.
	maxNameBytes = 4096

	// maxTableBytes limits each table of a program that is read to explain differences. Browsers
	// and kernels have larger ones. Reading abbreviations costs ten times as much, so they have a
	// lower limit.
	maxTableBytes         = 64 << 20
	maxAbbreviationsBytes = 8 << 20
	// maxTablesBytes limits the total of these tables for a pair of programs.
	maxTablesBytes = 256 << 20
	// maxPlaces limits the product of a program's segments and sections, because each segment is
	// searched for in all sections. Usual programs have 15 and 50.
	maxPlaces = 1_000_000
	// maxTableStrings is how many strings one table may have.
	maxTableStrings = 2_000_000
	// maxStringsPerByte limits how many bytes of strings are compared for each byte that may refer
	// to them. Names in C++ have hundreds of bytes, and a reference has four.
	maxStringsPerByte = 64
	// maxRoots limits the number of directories in which a program was built: its own, and caches.
	maxRoots = 16

	// maxHashedBytes limits the content, of both sides together, that is hashed to find it in
	// lists of digests. It takes some seconds.
	maxHashedBytes = 512 << 20
	// maxReferences limits the number of known digests. Each content has six.
	maxReferences = 100_000
	// maxListingsBytes limits the texts that are kept until all contents are known.
	maxListingsBytes = 64 << 20
	// maxSimilar limits how many members with the same kind of name are paired by their content.
	// An image has at most 127 layers. maxTraits limits what is kept of each.
	maxSimilar = 256
	maxTraits  = 2048
	// maxCompared limits the work for that: some seconds.
	maxCompared = 100_000_000

	// readBytes is how much of each side is compared at a time.
	readBytes = 256 << 10
	// maxRanges limits how many different ranges are examined one by one.
	maxRanges = 256
	// rangeGapBytes: ranges that are closer together are one, because one number or string may
	// have some equal bytes.
	rangeGapBytes = 4
	// contextBytes limits how far a string around a different byte is followed.
	contextBytes = 512
	// maxWordsBytes is how much of each side is searched for strings, from the first
	// difference on.
	maxWordsBytes = 8 << 20
	// minWordBytes is the shortest run of printable characters taken for a string,
	// as strings(1) does.
	minWordBytes = 4
	// minDenseBytes is how many bytes are needed to recognise compressed data. That many random
	// bytes have some 7.8 bits a byte; denseBits is the threshold.
	minDenseBytes = 1 << 10
	denseBits     = 7.5
	// maxTextBytes is the longest file compared by lines.
	maxTextBytes = 32 << 20
	// maxLines limits the number of different lines on each side that are examined.
	maxLines = 500_000
	// maxAlignLines limits the lines of each side that are aligned, because the work is their
	// product. The others are paired in order.
	maxAlignLines = 1500
	// maxPairs is how many differing pairs of lines or strings are classified.
	maxPairs = 2000
	// maxPairBytes limits the part of a line or string that is classified, around the first
	// difference.
	maxPairBytes = 4 << 10
	// maxJudgedBytes limits the text of one file in which causes are searched for: some seconds.
	maxJudgedBytes = 1 << 20
	// maxDateBytes is longer than any date with its time and the full name of its zone.
	maxDateBytes = 128
	// aroundBytes is how much text around a time or a number is used to find out what it is.
	aroundBytes = 128
	// maxTokensBytes is how long a line may be for its lists to be compared as sets.
	maxTokensBytes = 1 << 20
	// maxPartsDepth is how deep lists in lists are followed.
	maxPartsDepth = 32

	// maxEvidence limits how many findings of one cause are kept for one place. The others are
	// counted.
	maxEvidence = 5
	// maxQuotedBytes limits the text from a file that a finding repeats.
	maxQuotedBytes = 160
	// maxChildren limits how many different members of one archive are explained. The others are
	// counted.
	maxChildren = 200
	// maxPaths is how many differing paths of two trees are explained.
	maxPaths = 1000
	// maxEntries is how many paths a tree may have.
	maxEntries = 1_000_000

	// diffoscopeTimeout and maxDiffoscopeBytes limit the time and output of diffoscope.
	diffoscopeTimeout  = 5 * time.Minute
	maxDiffoscopeBytes = 4 << 20
	// diffoscopeForRestTimeout is shorter, because the user did not ask for diffoscope.
	diffoscopeForRestTimeout = time.Minute
	// maxExportBytes limits what is written to the disk for diffoscope.
	maxExportBytes = 4 << 30
)
