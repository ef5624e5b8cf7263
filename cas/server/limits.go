package server

import (
	"time"

	"gavel/cas"
)

const (
	// readChunkBytes is the size of the data in one message of a download. It makes the framing overhead negligible, and
	// still lets the client hash one message while the next is read.
	readChunkBytes = 64 << 10
	// maxUploads bounds unfinished ByteStream uploads, each holding two chunks and
	// a goroutine.
	maxUploads = 2048
	// maxUploadsPerAccount limits the concurrent uploads of one account, so that it cannot use up maxUploads. Further
	// uploads wait.
	maxUploadsPerAccount = 256
	// maxUnpacked limits the concurrent zstd uploads that are decoded as a stream, because each may need 8 MiB of memory.
	// maxUnpackedPerAccount is the limit for one account. Further uploads wait.
	maxUnpacked           = 64
	maxUnpackedPerAccount = 8
	// wholeBytes is the largest blob in zstd that is received first and decoded afterwards.
	wholeBytes = 1 << 20
	// minPackedBytes is the smallest blob of a batch that is worth compressing.
	minPackedBytes = 128
	// othersTimeout is how long an upload waits for a slot while other accounts use all slots. It is shorter than Bazel's
	// timeout for a call.
	othersTimeout = 30 * time.Second
	// offeredBatchBytes is the maximum batch size that GetCapabilities announces. The server also accepts larger batches,
	// up to cas.MaxBatchBytes.
	//
	// Clients count only the content of a batch, but each blob adds about 76 bytes to the response. With this value, the
	// response fits a client's message limit for batches of up to 25,000 blobs. Buck2 accepts responses of twice the
	// announced size, which makes its limit equal to that of other clients.
	offeredBatchBytes = clientMessageBytes / 2
	// maxDigests limits the digests of one FindMissingBlobs or batch call. It has room for all outputs of an action.
	maxDigests = 2 * cas.MaxMissingDigests
	// readsAtOnce is how many blobs of a batch are read at the same time if the store cannot read them together. Each may
	// need a round trip to a bucket or to another coordinator.
	readsAtOnce = 64
	// clientMessageBytes is the largest message that gRPC's clients take by default.
	clientMessageBytes = 4 << 20
	// resumeWindow is how long an interrupted upload waits for its continuation.
	resumeWindow = 2 * time.Minute
	// maxTreePage is how many directories one GetTree message carries at most.
	maxTreePage = 1000
	// maxTreePageBytes keeps a GetTree message below gRPC's default limit of 4 MiB. A single directory that is larger is
	// still sent.
	maxTreePageBytes = 2 << 20
)
