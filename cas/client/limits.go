package client

import "time"

const (
	// DefaultAttempts is how often a call is tried while servers are unavailable;
	// with the waits between, some ten seconds: longer than an election takes.
	DefaultAttempts = 8
	// firstWait and maxWait bound the pause between attempts, which doubles.
	firstWait = 50 * time.Millisecond
	maxWait   = 3 * time.Second
	// calls is how many batches and streams run at once.
	calls = 8
	// batchBlobs bounds the blobs of one call, so that client and server work on many small ones at once.
	batchBlobs = 1000
	// missingPerCall is how many digests one FindMissingBlobs asks for: about 1 MiB.
	missingPerCall = 10_000
	// treeBytes bounds the directories that one GetTree brings, each counted with treeEntryBytes. A Linux source tree
	// has 8 MB. The rest of a larger tree is fetched level by level.
	treeBytes      = 48 << 20
	treeEntryBytes = 256
	// writeChunkBytes is one message of an upload stream.
	writeChunkBytes = 256 << 10
	// zstdBytes is the smallest blob that is downloaded in zstd. A smaller one fits into one packet, and the buffers
	// for compression take half a megabyte.
	zstdBytes = 1 << 10
	// offerMaxAge is how long a server's word on compression counts: it may be upgraded.
	offerMaxAge = 10 * time.Minute
	// streamBytes is from where on a blob travels by stream of its own: batching a
	// few larger ones would save little and hold whole blobs in memory.
	streamBytes = 1 << 20
)
