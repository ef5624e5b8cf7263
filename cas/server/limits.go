package server

import "time"

const (
	// readChunkBytes is one message of a download: large enough that framing is
	// noise, small enough that the client hashes one while the next is read.
	readChunkBytes = 64 << 10
	// maxUploads bounds unfinished ByteStream uploads, each holding two chunks and
	// a goroutine.
	maxUploads = 2048
	// maxUnpacked limits the uploads in zstd that go on at once, and maxUnpackedPerAccount
	// those of one account: each may ask for 8 MiB of memory. More of them are refused, and
	// clients send those blobs without compression.
	maxUnpacked           = 32
	maxUnpackedPerAccount = 8
	// maxUploadsPerAccount keeps one account from taking all of them.
	maxUploadsPerAccount = 256
	// resumeWindow is how long an interrupted upload waits for its continuation.
	resumeWindow = 2 * time.Minute
	// maxTreePage is how many directories one GetTree message carries at most.
	maxTreePage = 1000
	// maxTreePageBytes bounds such a message below gRPC's default of 4 MiB, but for
	// one directory that is larger by itself.
	maxTreePageBytes = 2 << 20
)
