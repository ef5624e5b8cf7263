package mirror

import "time"

const (
	// smallBytes is the largest item that is sent in a batch. A batch is full at batchBytes, so that it stays below gRPC's
	// 4 MiB even with its last item and its keys.
	smallBytes = 512 << 10
	batchBytes = 2 << 20
	// linkBytes is the largest blob that has no file of its own, and so cannot be linked.
	linkBytes = 64 << 10
	// confirmedFor is how long this node remembers that a majority has an item. The peers' times of last use may lag by
	// that much. maxConfirmed limits the keys that a shelf remembers in half of that time.
	confirmedFor = 4 * time.Second
	maxConfirmed = 32 << 10
	// usesPause is the shortest time between two reports of uses to the peers, and maxUses how many are remembered.
	usesPause = 20 * time.Millisecond
	maxUses   = 1 << 16
	// mergeWait is how long callers wait for an earlier call of their shelf, so that they can share the next.
	mergeWait = 5 * time.Millisecond
	// maxKeys limits the keys of one message. With the longest keys, that is about 1 MiB.
	maxKeys = 4096
	// A large item is sent in messages of partBytes. At most `streams` large items are read at once.
	partBytes = 256 << 10
	streams   = 8
	// maxLate limits the writes to one peer that continue after a majority has them. Each holds a batch in memory. A
	// slower peer copies the rest later. lateLimit is the timeout of such a write.
	maxLate   = 64
	lateLimit = 30 * time.Minute
	// checkEvery is how often each peer is asked about its store, and checkLimit how long it may
	// take to answer.
	checkEvery = time.Second
	checkLimit = 3 * time.Second
	// minorityGrace is how long a lookup waits for more than a majority, if the majority lacks
	// an item and a minority may have it.
	minorityGrace = time.Second
	// compareEvery is how often stores are compared as a routine. A comparison lists whole stores, so a pause follows it:
	// comparePause, plus compareShare times the comparison's duration.
	compareEvery = time.Hour
	comparePause = 2 * time.Second
	compareShare = 4
)
