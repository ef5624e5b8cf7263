package disk

import (
	"time"

	"gavel/cas/pack"
)

const (
	// chunkBytes is the size of a buffer. An upload has two, which fit the second-level cache of one core.
	chunkBytes = 256 << 10
	// wholeBytes is the largest blob that is verified completely before its first byte is
	// returned. Most inputs are smaller, and it needs no more memory than a chunk.
	wholeBytes = 256 << 10
	// writebackBytes is how much is written before the kernel is asked to start writing it to the
	// disk, so that the final fsync is short.
	writebackBytes = 512 << 10
	// togetherBytes is the largest blob that is synced together with others, in a pack, in a journal or in its
	// place. From together blobs on a pack is written, or the whole file system is synced; for fewer, that takes longer.
	togetherBytes = pack.MaxBlobBytes
	together      = 32
	// maxWaitingBytes is how much of other programs' data a sync of the whole file system may have to
	// wait for: some seconds of a slow disk.
	maxWaitingBytes = 512 << 20
	// A segment of a journal ends after segmentBytes or segmentLife, by when the kernel has written most of
	// its files by itself. It grows by segmentStep.
	segmentBytes = 16 << 20
	segmentLife  = time.Minute
	segmentStep  = 128 << 10
	// syncsAtOnce is how many files of a segment are synced at once, where the whole file system is not.
	syncsAtOnce = 8
	// closePatience is how long a journal waits for the disk when it is closed.
	closePatience = time.Second
	// replacedStays is how long the old file of a blob stays that was stored again.
	replacedStays = time.Second
	// maxChecksums limits the checksums of large blobs that a store remembers, with some 200 bytes each.
	maxChecksums = 1 << 15
	// useGranularity is how old a cached blob's recorded use may become. Recording every read
	// would cost more than an inexact order of eviction.
	useGranularity = time.Minute
)
