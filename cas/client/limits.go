package client

import "time"

const (
	// DefaultAttempts is how often a call is tried while the servers are unavailable. With the pauses, the attempts take
	// about ten seconds, which is longer than a leader election.
	DefaultAttempts = 8
	// firstWait and maxWait bound the pause between attempts, which doubles.
	firstWait = 50 * time.Millisecond
	maxWait   = 3 * time.Second
	// calls is how many batch calls and streams run concurrently.
	calls = 8
	// batchBlobs limits the number of blobs in one call, so that many small blobs are spread over several concurrent calls.
	batchBlobs = 1000
	// missingPerCall is how many digests one FindMissingBlobs asks for: about 1 MiB.
	missingPerCall = 10_000
	// treeBytes limits the total size of the directories that are accepted from one GetTree call. Each directory counts
	// treeEntryBytes extra. A Linux source tree has 8 MB of directories. The rest of a larger tree is fetched level by
	// level.
	treeBytes      = 48 << 20
	treeEntryBytes = 256
	// writeChunkBytes is the size of the data in one message of an upload stream.
	writeChunkBytes = 256 << 10
	// zstdBytes is the smallest blob that is downloaded in zstd. A smaller one fits into one packet, and the buffers
	// for compression take half a megabyte.
	zstdBytes = 1 << 10
	// offerMaxAge is how long the client caches whether a server supports compression. The answer expires because the
	// server may be upgraded.
	offerMaxAge = 10 * time.Minute
	// streamBytes is the size above which a blob is transferred in its own stream. Batching larger blobs would save little,
	// and would keep whole blobs in memory.
	streamBytes = 1 << 20
)
