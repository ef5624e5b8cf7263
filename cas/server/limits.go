package server

import (
	"time"

	"gavel/cas"
)

const (
	// readChunkBytes is one message of a download: large enough that framing is
	// noise, small enough that the client hashes one while the next is read.
	readChunkBytes = 64 << 10
	// maxUploads bounds unfinished ByteStream uploads, each holding two chunks and
	// a goroutine.
	maxUploads = 2048
	// maxUploadsPerAccount keeps one account from taking all of them. Further ones wait.
	maxUploadsPerAccount = 256
	// maxUnpacked limits the uploads in zstd that are decoded while they come, and maxUnpackedPerAccount
	// those of one account: each may ask for 8 MiB of memory. Further ones wait.
	maxUnpacked           = 64
	maxUnpackedPerAccount = 8
	// wholeBytes is the largest blob in zstd that is received first and decoded afterwards.
	wholeBytes = 1 << 20
	// minPackedBytes is the smallest blob of a batch that is worth compressing.
	minPackedBytes = 128
	// othersPatience is how long an upload waits for those of other accounts. It is shorter than Bazel's time
	// limit for a call.
	othersPatience = 30 * time.Second
	// offeredBatchBytes is the size of a batch that GetCapabilities names. Buck2 takes answers of twice the offer, so it
	// takes as much as other clients. Clients count only the content, but each blob adds some 76 bytes to an answer.
	// So no offer fits every batch: this one fits all of up to 25,000 blobs. Batches up to cas.MaxBatchBytes are taken too.
	offeredBatchBytes = clientMessageBytes / 2
	// maxDigests limits the digests of one FindMissingBlobs or batch call. It has room for all outputs of an action.
	maxDigests = 2 * cas.MaxMissingDigests
	// clientMessageBytes is the largest message that gRPC's clients take by default.
	clientMessageBytes = 4 << 20
	// resumeWindow is how long an interrupted upload waits for its continuation.
	resumeWindow = 2 * time.Minute
	// maxTreePage is how many directories one GetTree message carries at most.
	maxTreePage = 1000
	// maxTreePageBytes bounds such a message below gRPC's default of 4 MiB, but for
	// one directory that is larger by itself.
	maxTreePageBytes = 2 << 20
)
