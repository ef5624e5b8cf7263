package tlog

import "time"

const (
	// MaxEntryBytes is the largest 16-bit length in an entry bundle (tlog-tiles, "Log entries").
	MaxEntryBytes = 1<<16 - 1
	// MaxBatchEntries limits the number of entries in one Append. This bounds the call's memory, and the number of files
	// that a crash can leave beyond the sealed size (256 bundles).
	MaxBatchEntries = 1 << 16
	// MaxBatchBytes limits the bytes of one Append, which are in memory three times: as entries,
	// as bundles and in the page cache.
	MaxBatchBytes = 256 << 20
	// MaxNoteBytes limits a signed checkpoint. Readers must accept at least 16 signatures. A
	// post-quantum signature has up to 5 kB, and a third more in base64 (signed-note); those of a
	// farm's own cosigners have about 200 bytes.
	MaxNoteBytes = 128 << 10
	// maxSignatures is the number of signature lines that golang.org/x/mod/sumdb/note accepts on a note.
	maxSignatures = 100
	// maxOriginBytes limits an origin and a key's name: a host name of at most 253 bytes and a
	// coordinator's name.
	maxOriginBytes = 512
	// MaxFileBytes limits a file beside the log (PutFile). Transcripts and manifests have a few
	// MiB. An epoch has 4 MiB and one last Raft entry, which may be large.
	MaxFileBytes = 128 << 20
	// maxJournalBytes is the journal size at which a write flushes the journal. It bounds the recovery after a crash, which
	// reads the whole journal and syncs each of its files.
	maxJournalBytes = 32 << 20
	// maxPathBytes limits a path in a log's directory. The longest is a transcript's, with less
	// than 100 bytes.
	maxPathBytes = 256

	// tileWidth is how many hashes or entries a full tile holds: 2^tileHeight.
	tileWidth  = 256
	tileHeight = 8
	hashBytes  = 32
	// maxBundleBytes is the size of a bundle of the longest entries.
	maxBundleBytes = tileWidth * (2 + MaxEntryBytes)
	// maxSize keeps every index of an entry or a node within an int64, which public readers use.
	maxSize = 1 << 62

	// httpTries is how often an HTTP request is tried. httpPause is the first pause between two
	// tries; it grows. A restart of the server takes about a second.
	httpTries = 3
	httpPause = 500 * time.Millisecond

	// maxSeveral limits the number of files in one batch request, so that the URL stays below the 8 KiB that proxies
	// accept. maxSmallBytes limits the size of each such file. A build's files take a few KiB.
	maxSeveral    = 64
	maxSmallBytes = 128 << 10

	// maxProofHashes is the maximum length of a consistency proof in the witness protocol's add-checkpoint call. It is more
	// than a tree of maxSize needs.
	maxProofHashes = 63
)
