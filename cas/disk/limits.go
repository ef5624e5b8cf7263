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
	// maxChecksums limits the checksums of large blobs that a store remembers, with some 200 bytes each.
	maxChecksums = 1 << 15
	// useGranularity is the minimum time between two updates of a cached blob's last-use time. Recording every read would
	// cost more than an inexact eviction order does.
	useGranularity = time.Minute
	// useLockTimeout is how long an update of a file's last-use time waits for the lock that another process holds on the
	// file.
	useLockTimeout = time.Second
)
