package consensus

import "time"

const (
	// maxPeers is the number of coordinators for which one opening can be encrypted
	// (build.MaxLodgedBytes). Raft would be slow with more.
	maxPeers = 9

	// maxEntryBytes bounds the commands of one Raft entry, so that a local disk and network
	// take it in a few milliseconds.
	maxEntryBytes = 1 << 20

	// commandOverheadBytes is the size of an encoded command without payload and signature,
	// rounded up.
	commandOverheadBytes = 96

	// maxQueuedCalls bounds the proposals that wait while an entry is in flight.
	// Each holds at most maxEntryBytes, in practice a few hundred bytes.
	maxQueuedCalls = 4096

	// After barrierBurst entries without commands, a node asks for one more every barrierEvery. That is
	// as many as there are ticks in a busy farm.
	barrierBurst = 64
	barrierEvery = 100 * time.Millisecond

	// enqueueTimeout is how long a batch waits for room in Raft's own queue, which is only
	// full if the disk does not respond.
	enqueueTimeout = 5 * time.Second

	// forwardTimeout bounds one forwarded batch. A change of leader ends it sooner.
	forwardTimeout = 10 * time.Second

	// transportTimeout bounds reads and writes between nodes. A snapshot gets more,
	// in proportion to its size.
	transportTimeout = 5 * time.Second

	// transportPool is how many idle connections to one peer are kept.
	transportPool = 3

	// maxTickMillis bounds the time that one tick adds. Otherwise all assignments would
	// expire at once after the leader's process was paused.
	maxTickMillis = 1000

	// lazyTicks is after how many intervals a tick comes although no deadline is due and no command has
	// come, so that readers see farm time go on.
	lazyTicks = 5

	// clockAge is how old the state's wall time may be when a command is proposed. If it is
	// older, the leader first sends a tick, because there are no regular ticks while
	// nothing waits for a time.
	clockAge = time.Second

	// commitsInLease is how often in a leader's lease, at most, raft tells the followers the commit index. That
	// matters only if the message that the notifier sends at once was lost, and it shows that a follower is still there.
	commitsInLease = 4

	// repeatAfter is after how long a follower is told again what it has heard already. It is
	// far below the difference between the election timeout and the leader's lease.
	repeatAfter = 50 * time.Millisecond

	// maxAppendEntries bounds the entries in one message to a follower that is behind. Such
	// a message has at most maxAppendEntries × maxEntryBytes.
	maxAppendEntries = 64

	// Raft checks every snapshotInterval, or up to twice that, whether to take a snapshot.
	// It takes one after snapshotThreshold entries, which are some minutes of ticks. A
	// restart replays at most that many, in about a second. trailingLogs entries before the
	// first snapshot are kept for followers that were away for a short time. Later the log
	// reaches back to the snapshot before the newest.
	snapshotInterval  = 30 * time.Second
	snapshotThreshold = 4096
	trailingLogs      = 2048

	// A snapshot is also taken after snapshotCommands commands, and one more for each
	// snapshotBytesPerCommand bytes of the last snapshot. To apply a command again takes some
	// 0.1 ms of processor time, to write a megabyte of snapshot some 20 ms. So snapshots cost a
	// tenth of what the commands do.
	snapshotCommands        = 512
	snapshotBytesPerCommand = 512

	// restTimeout bounds the snapshot that a node takes when it stops.
	restTimeout = 2 * time.Second

	// snapshotsKept is two, so that an older snapshot is there if the newest is unreadable.
	snapshotsKept = 2

	// logCacheEntries keeps the newest entries in memory for replication.
	logCacheEntries = 256

	// askTimeout bounds one round of questions before the cluster is founded. Running peers
	// answer in milliseconds. askFirst and askMost are the shortest and longest pause
	// between rounds.
	askTimeout = time.Second
	askFirst   = 20 * time.Millisecond
	askMost    = time.Second

	// writePause is the pause before a write of term or votes that failed is tried again.
	writePause = 200 * time.Millisecond

	// stallElections is for how many election timeouts a leader's write may hang before the leader falls
	// silent. A follower's write that takes one such timeout already costs the leader that follower.
	stallElections = 2

	// failureLasts is for how long a write that failed counts as a fault of the disk.
	failureLasts = 5 * time.Second

	// triesApart is the longest pause between two tries of a caller that still waits for a decision.
	triesApart = 2 * time.Second

	// never is the election timeout of a node whose log is shorter than it once was, and repayEvery how
	// often that node looks at its log.
	never      = 100 * 365 * 24 * time.Hour
	repayEvery = 100 * time.Millisecond

	// maxDamagedRun bounds how far beyond a damaged entry the log is searched for further ones.
	maxDamagedRun = 1 << 16

	// scrubEvery is the pause between two readings of the newest snapshot and the entries after it.
	scrubEvery = time.Minute

	// lockTimeout is how long to wait for a log that another process holds. A killed
	// process releases it sooner.
	lockTimeout = 5 * time.Second
)
