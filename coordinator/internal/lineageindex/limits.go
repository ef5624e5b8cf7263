package lineageindex

import "time"

const (
	// maxProducers bounds the answer about one file. maxOfOwner is how many of them one account may have made.
	maxProducers = 32
	maxOfOwner   = 16
	// maxOwners bounds the accounts that are looked at for one file, besides the caller's. Only files like the
	// empty one have more. maxCandidates bounds the steps that are compared: so many of the caller's team, and as
	// many of strangers.
	maxOwners     = 4096
	maxCandidates = 256
	// maxRecalled bounds the steps that one recall looks at, because it remembers them.
	maxRecalled = 2_000_000
	// maxNamesakes is how many workers of one name a refusal lists.
	maxNamesakes = 20
	// maxListedOutputs is how many files of a recalled step are named.
	maxListedOutputs = 1000

	// batchWrites ends a batch, which is held in memory, after the present build.
	batchWrites = 100_000
	// expireShare: old steps leave the index when they are one part in so many of its items.
	expireShare = 16
	// batchPause is the time between two batches while nobody asks. Digests are random keys, so a batch of many
	// builds writes far fewer pages than each of them alone.
	batchPause = 10 * time.Second
	// askPause is the time between two looks of a question that waits for the log.
	askPause = 10 * time.Millisecond
	// askPatience is how long a question waits for the log and the index; searchPatience is that of the window.
	askPatience    = time.Minute
	searchPatience = 3 * time.Second
	// peerTimeout bounds the wait for another coordinator's record of answers.
	peerTimeout = 5 * time.Second
	// hopePause is the time between two looks at whether a wait can still succeed. Every gavel download asks a question,
	// so a sick coordinator must not hold it up.
	hopePause = 500 * time.Millisecond
	// forgetPause is the time between two looks for old records of cache hits.
	forgetPause = 6 * time.Hour
	// lockTimeout is how long to wait for another process to close the index.
	lockTimeout = time.Second

	// partBytes ends a message of a stream.
	partBytes = 1 << 20
	// maxDirectoryBytes bounds a blob that is read whole: a directory, or the rows of a shift.
	maxDirectoryBytes = 64 << 20

	dayMillis = 24 * 3_600_000
)
