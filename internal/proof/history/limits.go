package history

import "time"

const (
	// RangeLeaves is how many leaves of the log share a bundle: some 250 builds, and 2 MB.
	RangeLeaves = 1024
	// folderRanges is how many bundles share a folder. A search reads a little of each folder, and a new
	// bundle rewrites the names of its own, at most 7 MB.
	folderRanges = 256

	// maxFiles bounds the files of a bundle. A leaf brings at most a transcript, a manifest and a summary.
	maxFiles = 3 * RangeLeaves
	// maxNameBytes and maxFileBytes are the limits of verify/tlog.
	maxNameBytes = 256
	maxFileBytes = 128 << 20
	// maxIndexBytes is enough for maxFiles with a block each.
	maxIndexBytes = 2 << 20

	// blockBytes bounds the files that are compressed together, unless there is only one. An epoch and its
	// builds repeat each other, but a reader unpacks a whole block for one file, in about a millisecond.
	blockBytes = 1 << 20
	// maxRatio bounds how much a block grows when it is unpacked, so a small bundle cannot keep a reader
	// busy. Real blocks grow threefold. One that would grow more is stored as it is.
	maxRatio = 200

	// cachedBlocks and cachedIndexes keep what readers of neighbouring files need: some 20 MB.
	cachedBlocks  = 16
	cachedIndexes = 16
	// maxShardBytes bounds one shard of a folder's names, at ten times its share.
	maxShardBytes = 10 * folderRanges * maxFiles * nameBytes / shards

	// readTimeout bounds the download of one block, and uploadTimeout the upload of one bundle.
	readTimeout   = time.Minute
	uploadTimeout = time.Hour
)
