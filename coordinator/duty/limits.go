package duty

import "time"

const (
	// rankDelay is how much longer each coordinator waits than the one before it in the
	// roster, if it does not lead. It is longer than a proposal takes.
	rankDelay = 200 * time.Millisecond

	// A failed duty is tried again after retryMin, and then after twice as long each time,
	// up to retryMax.
	retryMin = 50 * time.Millisecond
	retryMax = 2 * time.Second

	// proposeTimeout bounds one attempt to propose; peerTimeout one call to a peer.
	proposeTimeout = 10 * time.Second
	peerTimeout    = 5 * time.Second

	// validForMillis is how long, in farm time, a command of this node is valid.
	validForMillis = 10 * 60_000

	// maxEarly bounds, for each coordinator, the partial signatures that arrive before this
	// node's own state asks for them. If a node is further behind, it uses the signature
	// that the others combine.
	maxEarly = 1024

	// archivePause is the time between two checks for settled builds, unless the first found a full batch. The
	// state keeps 4096 of them, and far fewer settle in that time.
	archivePause = 500 * time.Millisecond

	// After a write of the archive, fewer than archiveEnough builds wait for archiveRest. That many fill two blocks.
	archiveEnough = 64
	archiveRest   = 5 * time.Second

	// archiveBatch bounds how many builds are copied at once, and so how long the state is
	// locked.
	archiveBatch = 256

	// archiveBlockBytes ends a block of the archive, after some 30 builds. A reader of one build unpacks its
	// whole block. maxArchiveBlockBytes leaves room for records that grow in later versions.
	archiveBlockBytes    = 128 << 10
	maxArchiveBlockBytes = 1 << 30
	// cachedArchiveBlocks is enough for a list of builds in their order.
	cachedArchiveBlocks = 16

	// maxRemembered bounds how many archived builds are remembered. It is several times
	// what the state keeps.
	maxRemembered = 16384

	// lockTimeout is how long to wait for an archive that another process holds.
	lockTimeout = 5 * time.Second
)
