package inputcache

import "gavel/internal/store/du"

const (
	// DefaultTreeBytes is the default limit on the disk space of all cached trees. It fits a few of the largest trees, or
	// dozens of usual ones.
	DefaultTreeBytes = 20 << 30
	// DefaultBlobBytes is the default limit on the disk space of the cached blobs from which trees are written.
	DefaultBlobBytes = 10 << 30
	// nameBytes is the disk space of a directory entry, not counting its name.
	nameBytes = 12
	// storeBytes is the disk space of the blob store's directories. listedBytes is the size of a small blob's entry in its
	// pack's list.
	storeBytes  = 260 * du.BlockBytes
	listedBytes = 40
	// The cache keeps at most smallTrees unused trees of up to smallTreeBytes each. Every short action has its own tree,
	// which is quick to write and seldom needed again.
	smallTrees     = 32
	smallTreeBytes = 1 << 20
	// maxDonors is the number of recent trees whose file listings the cache keeps in memory. A new tree can take over
	// unchanged directories from these trees. A listing is kept only if it has at most donorEntries entries, so all
	// listings take at most about 40 MB. A build of many short actions uses up to a dozen trees at a time.
	maxDonors    = 16
	donorEntries = 20_000
	// trimFraction sets how often the cache removes old blobs: each time it has fetched 1/trimFraction of Config.BlobBytes.
	// It does not do so more often, because each removal reads all directories of the store.
	trimFraction = 16
	// packsFraction divides the blob limit: small blobs may use 1/packsFraction of it, and large blobs the rest.
	packsFraction = 2
	// packTogether is how many bytes of small blobs are gathered for one write.
	packTogether = 1 << 20
	// freshBytes limits the total size of the small blobs that stay in memory while their tree is written. Each blob counts
	// freshEntryBytes in addition to its content.
	freshBytes      = 32 << 20
	freshEntryBytes = 128
	// These constants decide when an input tree is written as a volume, which is one mountable file system image. The tree
	// must have at least volumeEntries entries, with an average size of at most volumeEntryBytes. A volume saves most of
	// the time that creating each file takes. In return, each byte that a command reads is copied once more. So it pays
	// only for many small files.
	volumeEntries    = 500
	volumeEntryBytes = 16 << 10
	// writers is how many files are written at once.
	writers = 4
)
