package cas

// Limits of the storage boundary.
const (
	// MaxBlobBytes limits one blob. Builds, with 4 GiB of disk, cannot leave larger files, and one
	// upload cannot fill a store unnoticed.
	MaxBlobBytes = 16 << 30
	// MaxBatchBytes limits the total size of the blobs in a batch call. Gavel's client keeps their total BatchCost
	// below it: gRPC's default message limit is 4 MiB, and names and framing need some of it.
	MaxBatchBytes = 4<<20 - 64<<10
	// batchOverheadBytes is the size of a blob's other data in a batch message: 64 hex digits, a
	// size, a status and their framing.
	batchOverheadBytes = 128
	// MaxMissingDigests is how many digests a server of any release takes in one FindMissingBlobs or BatchUpdateBlobs call.
	MaxMissingDigests = 1 << 16
	// MaxResourceNameBytes limits a ByteStream resource name: instance, uuid, digest and a
	// trailing file name.
	MaxResourceNameBytes = 4096
	// MaxActionBytes limits an encoded REAPI Action, for requesters, coordinators and workers
	// alike. It has digests, a timeout and properties, some hundred bytes; another client may
	// add a long salt.
	MaxActionBytes = 1 << 20
	// MaxCommandBytes limits an encoded REAPI Command: names, and arguments and environment,
	// which Linux limits to 2 MiB together.
	MaxCommandBytes = 4 << 20
	// MaxWideCommandBytes is the same for an action with an annex, which may declare 100,000 outputs and more.
	MaxWideCommandBytes = 16 << 20
	// MaxListItems limits the items in all lists of one request, Action or Command. A request of 4
	// MiB has room for 60,000 digests, and Linux starts no command with more than 233,000
	// arguments and variables.
	MaxListItems = 1 << 18
	// copyStreams is how many blobs InProcess copies at the same time, so that a journaling file
	// system can group their fsyncs.
	copyStreams = 8
	// batchStreams is the same for the blobs of one batch.
	batchStreams = 16
)

// BatchCost returns how much a blob counts towards MaxBatchBytes, in bytes.
func BatchCost(d Digest) int64 { return d.Size + batchOverheadBytes }
