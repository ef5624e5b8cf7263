package disk

import "time"

const (
	// chunkBytes is read, hashed and written at a time. Two chunks (see receive) fit the
	// second-level cache of one core.
	chunkBytes = 256 << 10
	// wholeBytes is the largest blob that is verified completely before its first byte is
	// returned. Most inputs are smaller, and it needs no more memory than a chunk.
	wholeBytes = 256 << 10
	// writebackBytes is how much is written before the kernel is asked to start writing it to the
	// disk, so that the final fsync is short.
	writebackBytes = 8 << 20
	// togetherBytes is the largest blob that PutAll stores together with others, and together how
	// many there must be: for a few, two syncs of the whole file system take longer than theirs.
	togetherBytes = 64 << 10
	together      = 32
	// maxWaitingBytes is how much of other programs' data a sync of the whole file system may have to
	// wait for: some seconds of a slow disk.
	maxWaitingBytes = 512 << 20
	// A segment of a journal ends after segmentBytes or segmentLife, by when the kernel has written most of
	// its files by itself. It grows by segmentStep. The files of maxRetiring segments are synced at once.
	segmentBytes = 16 << 20
	segmentLife  = time.Minute
	segmentStep  = 128 << 10
	maxRetiring  = 2
	// useGranularity is how old a cached blob's recorded use may become. Recording every read
	// would cost more than an inexact order of eviction.
	useGranularity = time.Minute
)
