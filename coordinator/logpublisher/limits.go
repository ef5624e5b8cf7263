package logpublisher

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
	// maxCatchUpLeaves limits how many leaves a node copies from a peer at once, because it holds them in memory, at a few
	// hundred bytes each. More leaves are copied in several rounds.
	maxCatchUpLeaves = 1 << 14

	// maxAppended is how many copied leaves are appended at once. Even the largest leaves then stay below
	// tlog.MaxBatchBytes.
	maxAppended = 4096

	// peerTimeout bounds one call to a peer.
	peerTimeout = 5 * time.Second
	// witnessTimeout is how long the log waits for its witnesses.
	witnessTimeout = 3 * time.Second
	// retryPause is the pause before a failed step is tried again.
	retryPause = 500 * time.Millisecond
	// lostTimeout is how long the log waits for peers to supply a missing blob before the wait is reported as a fault.
	lostTimeout = time.Minute
	// checkpointPause is the pause between two checkpoints, since each needs signatures
	// from other nodes.
	checkpointPause = 100 * time.Millisecond
	// briefPause is the pause after an append to the transparency log that held only brief builds. Bazel sends several of
	// those a second, so the pause lets them be appended together. A build is brief if it settled within briefMillis of its
	// submission, or if it is a shift (a build of many short actions). The pause ends early if somebody waits for the log.
	briefPause  = time.Second
	briefMillis = 250
	// statusEvery is the maximum age of the status list. statusPause is the minimum time between two lists.
	statusEvery = time.Minute
	statusPause = time.Second
	// epochPause is the pause between two checks for epochs that may be published.
	epochPause = 200 * time.Millisecond
	// epochEvery is the longest delay before an epoch is published when the farm state has stopped changing.
	epochEvery = time.Second
	// packPause is how often the node looks for a complete range of the transparency log (logarchive.RangeLeaves leaves) whose
	// files it can pack into one compressed bundle.
	//
	// tidyEvery is how often the last, incomplete range is packed too. That rewrites the range's whole bundle. tidyEvery is
	// also how long a partly filled tile (a file of the log's tree) is kept after a fuller one has replaced it.
	packPause = 10 * time.Second
	tidyEvery = 10 * time.Minute
	// awaitTimeout is how long a cosigner that is behind waits for its own log to catch up. awaitPause is its polling
	// interval.
	awaitTimeout = 2 * time.Second
	awaitPause   = 5 * time.Millisecond
)
