package lineageindex

import "time"

const (
	// maxProducers limits the producers that are returned for one file. maxOfOwner limits those of one account.
	maxProducers = 32
	maxOfOwner   = 16
	// maxOwners limits how many other accounts are examined in a search for the runs that made one file. Only a very common
	// file, such as the empty one, is made by more accounts.
	//
	// maxCandidates limits how many runs are compared for one file or action. For a file, the caller's team may have that
	// many runs, and all other accounts together may have that many again.
	maxOwners     = 4096
	maxCandidates = 256
	// maxRecalled limits the steps that one recall visits, because the recall keeps them in memory.
	maxRecalled = 2_000_000
	// maxNamesakes limits how many workers an error lists when several have had the same name.
	maxNamesakes = 20
	// maxListedOutputs limits how many output files are listed for a recalled step.
	maxListedOutputs = 1000

	// batchWrites limits the index entries of a batch, which is held in memory. A full batch still finishes its current build.
	batchWrites = 100_000
	// expireShare makes Expire wait until 1/expireShare of the indexed log items have expired.
	expireShare = 16
	// batchPause is the time between two batches while no query waits. The pause saves disk writes: keys are digests and so
	// land on random pages, and one batch of many builds rewrites far fewer pages than one batch for each build.
	batchPause = 10 * time.Second
	// askPause is how often a query polls while it waits for the log.
	askPause = 10 * time.Millisecond
	// askTimeout is how long a query waits for the log and the index. searchTimeout is the same for the web pages.
	askTimeout    = time.Minute
	searchTimeout = 3 * time.Second
	// peerTimeout bounds the wait for another coordinator's record of answers.
	peerTimeout = 5 * time.Second
	// hopePause is how often a query that waits for the index checks whether waiting is hopeless, for example because the
	// disk is full or a peer is silent. Giving up early matters because every gavel download makes such a query, and an
	// unhealthy coordinator must not delay it.
	hopePause = 500 * time.Millisecond
	// forgetPause is how often old records of cache hits are removed.
	forgetPause = 6 * time.Hour
	// lockTimeout is how long to wait for another process to close the index.
	lockTimeout = time.Second

	// partBytes is the target size of one message in a streamed answer.
	partBytes = 1 << 20
	// maxDirectoryBytes limits a blob that is read into memory, such as a directory or the rows of a shift.
	maxDirectoryBytes = 64 << 20

	dayMillis = 24 * 3_600_000
)
