package disk

import "time"

const (
	// chunkBytes is the size of a buffer. An upload has two, which fit the second-level cache of one core.
	chunkBytes = 256 << 10
	// wholeBytes is the largest blob that is verified completely before its first byte is
	// returned. Most inputs are smaller, and it needs no more memory than a chunk.
	wholeBytes = 256 << 10
	// writebackBytes is how much is written before the kernel is asked to start writing it to the
	// disk, so that the final fsync is short.
	writebackBytes = 512 << 10
	// packedFrom is how many small blobs a batch needs to go to Options.Packs.
	packedFrom = 32
	// maxChecksums limits the checksums of large blobs that a store remembers, with some 200 bytes each.
	maxChecksums = 1 << 15
	// useGranularity is how old a cached blob's recorded use may become. Recording every read
	// would cost more than an inexact order of eviction.
	useGranularity = time.Minute
	// useLockPatience is how long a use waits for another process that records a use of the same file.
	useLockPatience = time.Second
)
