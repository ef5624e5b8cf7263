package lineageindex

import "time"

const (
	// maxProducers limits the producers that are returned for one file. maxOfOwner limits those of one account.
	maxProducers = 32
	maxOfOwner   = 16
	// maxOwners limits the other accounts that are searched for one file. Only files such as the empty file have more.
	// maxCandidates limits the steps that are compared. It applies once to the caller's team, and once to all other
	// accounts.
	maxOwners     = 4096
	maxCandidates = 256
	// maxRecalled bounds the steps that one recall looks at, because it remembers them.
	maxRecalled = 2_000_000
	// maxNamesakes is how many workers of one name a refusal lists.
	maxNamesakes = 20
	// maxListedOutputs is how many files of a recalled step are named.
	maxListedOutputs = 1000

	// batchWrites limits a batch, which is held in memory. A full batch ends after the current build.
	batchWrites = 100_000
	// expireShare delays an expiry until 1/expireShare of the index's items have expired.
	expireShare = 16
	// batchPause is the time between two batches while nobody asks. Digests are random keys, so a batch of many
	// builds writes far fewer pages than each of them alone.
	batchPause = 10 * time.Second
	// askPause is how often a question polls while it waits for the log.
	askPause = 10 * time.Millisecond
	// askPatience is how long a question waits for the log and the index. searchPatience is the same for the web pages.
	askPatience    = time.Minute
	searchPatience = 3 * time.Second
	// peerTimeout bounds the wait for another coordinator's record of answers.
	peerTimeout = 5 * time.Second
	// hopePause is how often a wait checks whether it can still succeed. Every gavel download asks a question, so an
	// unhealthy coordinator must not delay the answer.
	hopePause = 500 * time.Millisecond
	// forgetPause is how often old records of cache hits are removed.
	forgetPause = 6 * time.Hour
	// lockTimeout is how long to wait for another process to close the index.
	lockTimeout = time.Second

	// partBytes is the size at which a message of a stream is full.
	partBytes = 1 << 20
	// maxDirectoryBytes bounds a blob that is read whole: a directory, or the rows of a shift.
	maxDirectoryBytes = 64 << 20

	dayMillis = 24 * 3_600_000
)
