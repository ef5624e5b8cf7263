package logarchive

import "time"

const (
	// RangeLeaves is the number of log leaves whose files share one bundle. That is about 250 builds, or 2 MB.
	RangeLeaves = 1024
	// folderRanges is the number of bundles in one folder. A search reads a small part of each folder's names file. Adding
	// a bundle rewrites the names file of its folder, which is at most 7 MB.
	folderRanges = 256

	// maxFiles limits the number of files in a bundle. Each leaf adds at most a transcript, a manifest and a summary.
	maxFiles = 3 * RangeLeaves
	// maxNameBytes and maxFileBytes limit the name and the size of a packed file. They match the limits of verify/tlog.
	maxNameBytes = 256
	maxFileBytes = 128 << 20
	// maxIndexBytes limits the size of a bundle's index. It is enough for maxFiles files, even if each has its own block.
	maxIndexBytes = 2 << 20

	// blockBytes limits the total size of the files that are compressed together in one block. A single file may be larger.
	// Larger blocks compress better, because an epoch and its builds contain the same data. But a reader must unpack a
	// whole block to get one file, which takes about a millisecond.
	blockBytes = 1 << 20
	// maxRatio limits the compression ratio of a block, so that a small bundle cannot keep a reader busy. Real blocks have
	// a ratio of about 3. A block that would exceed the limit is stored uncompressed.
	maxRatio = 200

	// cachedBlocks and cachedIndexes are the sizes of the caches, which speed up reading neighbouring files. The caches
	// take about 20 MB.
	cachedBlocks  = 16
	cachedIndexes = 16
	// maxShardBytes limits one shard of a folder's names file to ten times its expected size.
	maxShardBytes = 10 * folderRanges * maxFiles * nameBytes / shards

	// readTimeout bounds the download of one block, and uploadTimeout the upload of one bundle.
	readTimeout   = time.Minute
	uploadTimeout = time.Hour
)
