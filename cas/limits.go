package cas

// These are the limits of the storage API.
const (
	// MaxBlobBytes limits the size of one blob. A build with 4 GiB of disk cannot produce a larger
	// file. The limit keeps a single upload from filling a store unnoticed.
	MaxBlobBytes = 16 << 30
	// MaxBatchBytes limits the total size of the blobs in a batch call. Gavel's client keeps a batch's
	// total BatchCost below this limit. The limit is slightly below gRPC's default message limit of 4 MiB,
	// to leave room for names and framing.
	MaxBatchBytes = 4<<20 - 64<<10
	// batchOverheadBytes is the overhead per blob in a batch message: 64 hex digits, a size, a status and
	// their framing.
	batchOverheadBytes = 128
	// MaxMissingDigests is how many digests a client may safely send in one FindMissingBlobs or
	// BatchUpdateBlobs call. Servers of every release accept this many.
	MaxMissingDigests = 1 << 16
	// MaxResourceNameBytes limits a ByteStream resource name: instance, uuid, digest and a
	// trailing file name.
	MaxResourceNameBytes = 4096
	// MaxActionBytes limits the size of an encoded REAPI Action. Requesters, coordinators and workers all use
	// this limit. An Action usually takes a few hundred bytes, but a third-party client may put a long value
	// in the Action's salt field.
	MaxActionBytes = 1 << 20
	// MaxCommandBytes limits the size of an encoded REAPI Command, which holds output names, arguments and
	// environment variables. Linux limits the arguments and variables to 2 MiB in total.
	MaxCommandBytes = 4 << 20
	// MaxWideCommandBytes is used instead of MaxCommandBytes for an action with the platform property "annex"
	// (docs/spec/PROTOCOL.md, 7.10). Such an action may declare 100,000 outputs or more.
	MaxWideCommandBytes = 16 << 20
	// MaxListItems limits the total number of list items in one request, Action or Command. Normal messages
	// stay below the limit: a 4 MiB request has room for only 60,000 digests, and Linux cannot start a command
	// with more than 233,000 arguments and variables.
	MaxListItems = 1 << 18
	// copyStreams is how many blobs InProcess copies at the same time, so that a journaling file
	// system can group their fsyncs.
	copyStreams = 8
	// batchStreams is how many blobs of one batch PutEach stores at the same time.
	batchStreams = 16
)

// BatchCost returns how much a blob counts towards MaxBatchBytes, in bytes.
func BatchCost(d Digest) int64 { return d.Size + batchOverheadBytes }
