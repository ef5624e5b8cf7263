package publish

import "time"

const (
	// maxQueuedBytes limits how much evidence waits in memory to be written. When it is
	// reached, Apply waits for the disk, because evidence that is lost cannot be made again.
	maxQueuedBytes = 64 << 20
	// outboxPause is the pause after a write of the outbox, so that the next append takes several items.
	outboxPause = 40 * time.Millisecond
	// lockTimeout is how long another process may hold the outbox when it is opened.
	lockTimeout = 2 * time.Second
	// maxBatchItems bounds the items that are appended at once. Each may have a dozen
	// leaves.
	maxBatchItems = 64
	// maxBatchFileBytes bounds the files that are written with one append, because they are
	// in memory until then. Most builds have some ten kilobytes, a few have megabytes.
	maxBatchFileBytes = 16 << 20
	// maxLoggedBuilds bounds the builds in one answer to a peer, with a few hundred bytes
	// each.
	maxLoggedBuilds = 1000
	// maxCatchUpLeaves limits how many leaves a node takes over from a peer at once, because
	// it holds them in memory, some hundred bytes each. It takes more in several turns.
	maxCatchUpLeaves = 1 << 14

	// maxAppended is how many of these leaves are appended at once. Even the largest ones
	// then stay below tlog.MaxBatchBytes.
	maxAppended = 4096

	// peerTimeout bounds one call to a peer.
	peerTimeout = 5 * time.Second
	// witnessTimeout is how long the log waits for its witnesses.
	witnessTimeout = 3 * time.Second
	// retryPause is the pause before a failed step is tried again.
	retryPause = 500 * time.Millisecond
	// lostPatience is how long peers may need to bring a blob that the log waits for. After it the wait is a fault.
	lostPatience = time.Minute
	// checkpointPause is the pause between two checkpoints, since each needs signatures
	// from other nodes.
	checkpointPause = 100 * time.Millisecond
	// briefPause is the pause after shifts were logged, or builds that settled within briefMillis of their submission,
	// unless somebody waits for the log. Bazel sends several such builds a second.
	briefPause  = time.Second
	briefMillis = 250
	// statusEvery is how old a status list may become. statusPause is the least time between
	// two lists.
	statusEvery = time.Minute
	statusPause = time.Second
	// epochPause is the pause between two checks for epochs that may be published.
	epochPause = 200 * time.Millisecond
	// epochEvery is how long an epoch may wait if the state does not change any more.
	epochEvery = time.Second
	// packPause is the pause between two looks for a full range of the log. tidyEvery is how often the last
	// range is packed too, which writes its whole bundle again, and how long a partial tile outlasts a wider one.
	packPause = 10 * time.Second
	tidyEvery = 10 * time.Minute
	// awaitTimeout is how long a cosigner that is behind waits for its own log, and
	// awaitPause how often it looks.
	awaitTimeout = 2 * time.Second
	awaitPause   = 5 * time.Millisecond
)
