package inputs

const (
	// DefaultTreeBytes limits the trees: a few of the largest, or dozens of usual ones.
	DefaultTreeBytes = 20 << 30
	// DefaultBlobBytes limits the blobs of which trees consist.
	DefaultBlobBytes = 10 << 30
	// blockBytes is the disk space of the smallest file or directory, without its inode.
	blockBytes = 4096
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
