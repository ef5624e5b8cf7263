package inputs

import "gavel/internal/store/du"

const (
	// DefaultTreeBytes limits the trees: a few of the largest, or dozens of usual ones.
	DefaultTreeBytes = 20 << 30
	// DefaultBlobBytes limits the blobs of which trees consist.
	DefaultBlobBytes = 10 << 30
	// nameBytes is what an entry takes in its directory beside its name.
	nameBytes = 12
	// storeBytes is what the directories of the blob store take, and listedBytes what a small blob takes in its pack's list.
	storeBytes  = 260 * du.BlockBytes
	listedBytes = 40
	// At most smallTrees trees of up to smallTreeBytes stay while nobody uses them. Each short action has a tree
	// of its own, which is seldom wanted again and quickly written.
	smallTrees     = 32
	smallTreeBytes = 1 << 20
	// The listings of the last maxDonors trees stay in memory, if they have at most donorEntries entries: some 40 MB.
	// A shift uses up to a dozen trees at a time.
	maxDonors    = 16
	donorEntries = 20_000
	// 1/trimFraction of the blob limit may be fetched between two trims, because a trim reads all
	// directories of the store.
	trimFraction = 16
	// packsFraction: small blobs may have 1/packsFraction of the blob limit. The others have the rest.
	packsFraction = 2
	// packTogether is how many bytes of small blobs are gathered for one write.
	packTogether = 1 << 20
	// freshBytes bounds the small blobs that stay in memory while their tree is written. Each takes freshEntryBytes
	// beside its content.
	freshBytes      = 32 << 20
	freshEntryBytes = 128
	// A tree is materialised as a volume if it has at least volumeEntries entries, of at most volumeEntryBytes on
	// average. A volume saves most of the time for each entry, and each byte that a command reads is copied once more.
	volumeEntries    = 500
	volumeEntryBytes = 16 << 10
	// writers is how many files are written at once.
	writers = 4
)
