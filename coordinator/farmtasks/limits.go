package farmtasks

import "time"

const (
	// rankDelay staggers the proposals that any coordinator could make, so that they are rarely made twice. Before such a
	// proposal, a follower waits for rankDelay multiplied by its position in the list of coordinators. rankDelay is longer
	// than a proposal takes.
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

	// maxEarly limits how many partial signatures are stored per coordinator before this node's own state asks for them. A
	// node that is further behind uses the signature that the other coordinators combine.
	maxEarly = 1024

	// archivePause is the pause between two checks for settled builds. It is skipped if a check finds a full batch. The
	// farm state retains 4096 settled builds, and far fewer settle during one pause.
	archivePause = 500 * time.Millisecond

	// archiveRest is the pause after a write to the archive. archiveEnough is the number of newly settled builds that ends
	// the pause early. That many builds fill two blocks of the archive.
	archiveEnough = 64
	archiveRest   = 5 * time.Second

	// archiveBatch bounds how many builds are copied at once, and so how long the state is
	// locked.
	archiveBatch = 256

	// archiveBlockBytes is the size at which a block of the archive is full, which is about 30 builds. Reading one build
	// decompresses its whole block. maxArchiveBlockBytes leaves room for records that grow in later versions.
	archiveBlockBytes    = 128 << 10
	maxArchiveBlockBytes = 1 << 30
	// cachedArchiveBlocks is how many decoded blocks stay in memory. That is enough to list builds in order.
	cachedArchiveBlocks = 16

	// maxRemembered bounds how many archived builds are remembered. It is several times
	// what the state keeps.
	maxRemembered = 16384

	// lockTimeout is how long to wait for an archive that another process holds.
	lockTimeout = 5 * time.Second
)
