package consensus

import "time"

const (
	// maxPeers is the maximum number of coordinators. A worker encrypts the opening of its commitment for each
	// coordinator, and more copies would not fit in build.MaxLodgedBytes. Raft would also be slow with more
	// nodes.
	maxPeers = 9

	// maxEntryBytes limits the total size of the commands in one Raft entry, so that a local disk and
	// network can handle the entry in a few milliseconds.
	maxEntryBytes = 1 << 20

	// commandOverheadBytes is the size of an encoded command without payload and signature,
	// rounded up.
	commandOverheadBytes = 96

	// maxQueuedCalls is the maximum number of proposals that wait while an entry is in flight. Each holds
	// at most maxEntryBytes, in practice a few hundred bytes.
	maxQueuedCalls = 4096

	// A node may propose a burst of barrierBurst barriers (entries without commands), and after that one
	// barrier per barrierEvery. A busy farm writes ticks at the same rate.
	barrierBurst = 64
	barrierEvery = 100 * time.Millisecond

	// enqueueTimeout is how long a batch waits for room in Raft's own queue, which is only
	// full if the disk does not respond.
	enqueueTimeout = 5 * time.Second

	// forwardTimeout is the timeout for forwarding one batch. A leader change ends the call sooner.
	forwardTimeout = 10 * time.Second

	// transportTimeout is the timeout for reads and writes between nodes. A snapshot gets more time, in
	// proportion to its size.
	transportTimeout = 5 * time.Second

	// transportPool is how many idle connections to one peer are kept.
	transportPool = 3

	// maxStep limits the farm time between two readings of the leader's clock. Otherwise all assignments
	// would expire at once after the leader's process was paused.
	maxStep = time.Second

	// maxTickMillis is the largest amount of farm time that one tick may add under the farm's rules.
	maxTickMillis = 60_000

	// minQuiet and maxQuiet bound the gap between two ticks (commands that record the passing of farm time) while no
	// deadline is near. Within these bounds, the gap equals the time for which this node has been leader. A tick comes
	// earlier if the farm state needs one. A crash loses the farm time since the last tick. With this rule, a leader that
	// crashes often loses at most half of the time for which it has led.
	minQuiet = 30 * time.Second
	maxQuiet = 2 * time.Hour

	// restartTimeout is the longest that farm time is paused after an outage of all coordinators, to give workers time to
	// reconnect.
	restartTimeout = 15 * time.Second

	// lazyTicks is the longest gap between two ticks (commands that advance farm time) while a deadline is near, counted in
	// tick intervals. After that gap a tick is sent even if no other command has arrived. So clients that read the state
	// still see farm time advance.
	lazyTicks = 5

	// clockAge is the maximum age of the wall-clock time that is recorded in the farm state, at the moment when a command
	// is proposed. If the recorded time is older, the leader first sends a tick, the command that updates the time. The
	// recorded time can get old because the leader sends no regular ticks while no deadline is pending.
	clockAge = time.Second

	// commitsInLease is the maximum number of times that raft sends the commit index to the followers during one leader
	// lease. These messages make up for a lost message from the notifier, and show that a follower is still alive.
	commitsInLease = 4

	// repeatAfter is how long the leader withholds messages that would tell a follower nothing new. It is far shorter than
	// the election timeout minus the leader's lease, so the silence does not make the follower start an election.
	repeatAfter = 50 * time.Millisecond

	// maxAppendEntries is the maximum number of entries in one message to a follower that is behind. Such
	// a message has at most maxAppendEntries × maxEntryBytes.
	maxAppendEntries = 64

	// These constants control Raft's snapshots. snapshotInterval is how often Raft checks whether a snapshot is due. Raft
	// adds a random delay of up to the same length.
	//
	// snapshotThreshold is the number of entries after which a snapshot is due. A restart replays about that many entries
	// at most, which takes about a second.
	//
	// trailingLogs is how many older entries the log keeps after the first snapshot, for followers that were briefly
	// offline. After later snapshots, the log keeps all entries since the second-newest snapshot.
	snapshotInterval  = 30 * time.Second
	snapshotThreshold = 4096
	trailingLogs      = 2048

	// These constants set the number of commands after which a snapshot is due, however few entries hold them. The number
	// is snapshotCommands, plus the size of the last snapshot divided by snapshotBytesPerCommand. Replaying a command takes
	// about 0.1 ms of processor time, and writing a megabyte of snapshot takes about 20 ms. So snapshots cost a tenth as
	// much as the commands.
	snapshotCommands        = 512
	snapshotBytesPerCommand = 512

	// restTimeout is the timeout for the snapshot that a node takes when it stops.
	restTimeout = 2 * time.Second

	// snapshotsKept is two, so that an older snapshot is available if the newest is unreadable.
	snapshotsKept = 2

	// logCacheEntries is how many recent entries are kept in memory for replication.
	logCacheEntries = 256

	// askTimeout is the timeout for one round of polling the peers before the cluster is founded. Running
	// peers answer in milliseconds. askFirst and maxAsk are the shortest and longest pause between
	// rounds.
	askTimeout = time.Second
	askFirst   = 20 * time.Millisecond
	maxAsk     = time.Second

	// writePause is the pause before a failed write of the term or a vote is retried.
	writePause = 200 * time.Millisecond

	// stallElections is how many election timeouts a leader's disk write may hang before the leader stops
	// sending messages. A follower gets less time: if its write hangs for one election timeout, the leader
	// loses contact with it.
	stallElections = 2

	// failureLasts is how long a failed write counts as a fault of the disk.
	failureLasts = 5 * time.Second

	// triesApart is the longest pause between two failed proposals that Health.Waiting still counts as one
	// continuous wait.
	triesApart = 2 * time.Second

	// noElectionTimeout is an election timeout so long that it disables elections. A node uses it after
	// dropping damaged log entries, until the leader has resent them. repayEvery is how often the node checks
	// whether the entries are back.
	noElectionTimeout = 100 * 365 * 24 * time.Hour
	repayEvery        = 100 * time.Millisecond

	// maxDamagedRun limits how far past a damaged entry the log is searched for more damage.
	maxDamagedRun = 1 << 16

	// scrubEvery is the pause between two checks of the newest snapshot and the entries after it.
	scrubEvery = time.Minute

	// lockTimeout is how long to wait for a log that another process holds. A killed process releases its
	// lock within this time.
	lockTimeout = 5 * time.Second
)
