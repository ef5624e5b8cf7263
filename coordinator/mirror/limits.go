package mirror

import "time"

const (
	// smallBytes is the largest item that travels with others. batchBytes ends a batch, which with
	// its last item and its keys stays below gRPC's 4 MiB.
	smallBytes = 512 << 10
	batchBytes = 2 << 20
	// linkBytes is the largest blob that has no file of its own, and so cannot be linked.
	linkBytes = 64 << 10
	// confirmedFor is how long it stays known that a majority has an item. The uses that peers have
	// recorded are that much older. maxConfirmed bounds the keys of a shelf in half of that time.
	confirmedFor = 4 * time.Second
	maxConfirmed = 32 << 10
	// usesPause is the shortest time between two reports of uses to the peers, and maxUses how many are remembered.
	usesPause = 20 * time.Millisecond
	maxUses   = 1 << 16
	// mergeWait is how long callers wait for an earlier call of their shelf, so that they can share the next.
	mergeWait = 5 * time.Millisecond
	// maxKeys is how many keys one message has: about 1 MiB of the longest.
	maxKeys = 4096
	// partBytes is one message of a large item, and streams how many of those are read at once.
	partBytes = 256 << 10
	streams   = 8
	// maxLate is how many writes may go on to one peer after a majority has them. Each holds a batch
	// in memory. A peer that is slower copies the rest later. lateLimit ends such a write.
	maxLate   = 64
	lateLimit = 30 * time.Minute
	// checkEvery is how often each peer is asked about its store, and checkLimit how long it may
	// take to answer.
	checkEvery = time.Second
	checkLimit = 3 * time.Second
	// minorityGrace is how long a lookup waits for more than a majority, if the majority lacks
	// an item and a minority may have it.
	minorityGrace = time.Second
	// compareEvery is how often stores are compared without a reason. After a comparison comes a
	// pause of comparePause plus compareShare times its duration, because it lists whole stores.
	compareEvery = time.Hour
	comparePause = 2 * time.Second
	compareShare = 4
)
