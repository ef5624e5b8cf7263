package mirror

import "time"

const (
	// smallBytes is the size of the largest item whose content is sent in a batch. A batch is full at batchBytes, which
	// leaves room for one more item and the keys within gRPC's limit of 4 MiB.
	smallBytes = 512 << 10
	batchBytes = 2 << 20
	// linkBytes is the size up to which a blob has no file of its own in the store, and so cannot be hard-linked.
	linkBytes = 64 << 10
	// confirmedFor is how long this node remembers that a majority of the coordinators has an item. During that time it
	// does not ask the peers about the item, so they may learn of the item's next use that much later. It remembers
	// the items that it has taken from a peer for as long.
	//
	// maxConfirmed limits how many items of one Store are added to each of these caches in half of that time.
	confirmedFor = 4 * time.Second
	maxConfirmed = 32 << 10
	// usesPause is the shortest time between two reports of used blobs to the peers. maxUses limits the blobs that are tracked.
	usesPause = 20 * time.Millisecond
	maxUses   = 1 << 16
	// maxKeys limits the keys of one message. With the longest keys, that is about 1 MiB.
	maxKeys = 4096
	// partBytes is the size of each message in which a large item is sent. The constant `streams` is the maximum number of
	// large items that are read at once.
	partBytes = 256 << 10
	streams   = 8
	// maxLate limits the background writes to one slow peer, which continue after a majority has answered. Each holds a batch in
	// memory. Further writes are cancelled, and the peer copies those items later. lateLimit is the timeout of a background write.
	maxLate   = 64
	lateLimit = 30 * time.Minute
	// checkEvery is how often each peer is asked whether its store works. checkLimit is how long the peer may take to answer.
	checkEvery = time.Second
	checkLimit = 3 * time.Second
	// minorityGrace is how long a lookup waits for the remaining peers after a majority has answered that it lacks an item.
	minorityGrace = time.Second
	// compareEvery is how often a coordinator routinely compares its stores with its peers' stores. A comparison lists
	// whole stores, which is costly, so each one is followed by a pause. The pause is compareShare times as long as the
	// comparison took, plus comparePause.
	compareEvery = time.Hour
	comparePause = 2 * time.Second
	compareShare = 4
)
