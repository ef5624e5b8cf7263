package worker

import (
	"time"

	"gavel/internal/node/diskprobe"
	"gavel/raftfsm/build"
)

// These are the worker's limits on sizes, counts and waits.
const (
	// diskSpareBytes is the free disk space below which a worker takes no work. diskHungLimit is how long a small unsynced
	// write may take before the worker counts as sick. healthLookEvery is the interval between health checks.
	diskSpareBytes  = diskprobe.WorkerSpare
	diskHungLimit   = 3 * time.Second
	healthLookEvery = 250 * time.Millisecond
	// freeDiskEvery is how often a worker deletes unused caches and images while its disk stays full.
	freeDiskEvery = 5 * time.Second

	// The container engine is pinged every pingEvery, and must answer within pingTimeout. So the farm learns of a hung
	// engine within 10 s.
	pingEvery   = 2 * time.Second
	pingTimeout = 7 * time.Second
	// trialTimeout limits the sandbox's self-test, and is long enough for a busy machine. maxTrialPause is the longest
	// pause between self-tests while the sandbox does not start.
	trialTimeout  = 30 * time.Second
	maxTrialPause = 16 * time.Second

	maxConfigBytes = 64 << 10

	// maxTasks is the maximum number of tasks at one time. If the farm asks for more, the worker
	// begins the rest when earlier tasks are done.
	maxTasks = 1024
	// wholeSemaphore is the size of worker.declaring. It has a unit for each task.
	wholeSemaphore = maxTasks

	// uploadsAtOnce is how many uploads run at the same time, so that a large upload does not make
	// another upload miss its deadline.
	uploadsAtOnce = 2
	// inlineListBytes limits the size of the manifest and the list of side outputs that are sent inside a Deliver call.
	// Together with earlyFileBytes, they fit into one message.
	inlineListBytes = 2 << 20

	// logAssignmentBytes limits the total log output of all tries of one assignment. It is above the limit for
	// one try (sandbox.DefaultLimits), and below the 96 MiB of encrypted chunks that the farm keeps. A new try
	// may always print logAssignmentLeastBytes, even if earlier tries have used up the limit.
	logAssignmentBytes      = 72 << 20
	logAssignmentLeastBytes = 4 << 20
	// logChunkBytes is the size of a full log chunk before encryption. The encrypted chunk must stay below
	// seal.MaxSealedLogChunkBytes.
	logChunkBytes = 48 << 10
	// logChunksAtOnce limits one AppendLog call to about a megabyte.
	logChunksAtOnce = 20
	// logGather is how long the worker waits for more lines before it sends a chunk. A
	// reader does not notice the delay, and a build that prints constantly sends only ten
	// chunks a second.
	logGather = 100 * time.Millisecond
	// The wait before each chunk is logGather plus the log's age divided by logGatherShare. So the log of a
	// build that runs for a week has at most 65 thousand chunks, and encrypting them adds 3 MB.
	logGatherShare = 10_000
	// maxLogRetry is the longest pause between tries to send a log. Clients that follow a log wait longer
	// than this for its end.
	maxLogRetry = 2 * time.Second
	// logTimeout is how long the worker tries to send the end of a log before it
	// deletes the log.
	logTimeout = 24 * time.Hour

	// maxExtraSlots limits how many validations a worker may run in addition, while all its normal slots are taken. Each
	// may need as much memory and processor time as a build in a normal slot.
	maxExtraSlots = 8
	// defaultExtraSlots is the default number of validations that a worker may run in addition, while all its normal slots
	// are taken. There are several, so that a quick validation need not wait behind a few long ones.
	defaultExtraSlots = 4
	// extraTimeout is how long a validation waits for a normal slot before it
	// takes an extra slot on a busy machine.
	extraTimeout = 3 * time.Second
	// These constants govern extra slots, in which a worker runs validations while all its normal slots are taken.
	//
	// maxExtra is how long a build may run in an extra slot, under protocol rules older than build.RuleSeatsBeside. Under
	// those rules an extra slot is granted only if every running build can be delayed by a further extraLeast.
	//
	// extraLook is the first pause before a waiting build checks again for a free extra slot. The pause doubles each time,
	// up to maxExtraLook.
	maxExtra     = 10 * time.Second
	extraLeast   = 2 * time.Second
	extraLook    = 50 * time.Millisecond
	maxExtraLook = time.Second
	// maxLost limits how long a build may be delayed by extra validations, which run while all slots are taken. The limit
	// applies under protocol rules older than build.RuleSeatsBeside. The worker adds the delay to the build's time limit,
	// but the farm waits only for the original limit plus a grace period (one minute by default). The delay and the sending
	// of the commitment must both fit into that period.
	//
	// For the same reason, maxLost limits how much longer a run may take because it waits for a processor, in a pool that
	// charges by the core-second.
	maxLost = 30 * time.Second
	// sharedLeast protects builds with short time limits from added load. While a build of normal priority with a limit
	// below sharedLeast is running, a validation cannot start at once beyond the worker's normal slots. Such a build ends
	// soon anyway.
	sharedLeast = time.Minute

	// idleLook is how long the worker measures the machine's idle time before it starts a deferred validation. It is far
	// longer than the gap between two consecutive actions, so such a gap does not look like an idle machine. It is also
	// twenty times the unit in which the kernel counts idle time.
	idleLook = 200 * time.Millisecond
	// idleProcessors is how many processors must be idle before a deferred validation may run. One is for its command, and
	// half a processor is for its work at normal priority, such as downloads. On a machine with few processors, it suffices
	// that the fraction idleShare of them is idle.
	idleProcessors = 1.5
	idleShare      = 0.75
	// idleTimeout is how long a deferred validation waits for a fully idle machine. After that, the validation starts as
	// soon as the idle processors number idleLeast. So a machine that is never fully idle still works off its deferred
	// validations. Otherwise their number would reach the farm's limit, which would delay new builds.
	idleTimeout = 15 * time.Second
	idleLeast   = 0.5
	// idleLookHolds is how long the worker trusts a measurement that found the machine idle. After that time, builds of
	// normal priority may have started, on this worker or on another worker of the machine.
	idleLookHolds = 800 * time.Millisecond

	// runTries is how many times the worker tries an assignment if the sandbox or a download fails. Then the
	// worker abandons the assignment, so that another worker can take over.
	runTries = 3

	// rootsEvery is how often the runner is asked which root file systems it offers.
	rootsEvery = 30 * time.Second
	// toolsSettle is how long the worker waits before it reads the machine's tools after they change. The
	// wait doubles up to maxToolsSettle, and is reset when nothing has changed for toolsQuiet.
	toolsSettle    = 25 * time.Millisecond
	maxToolsSettle = 8 * time.Second
	toolsQuiet     = 2 * time.Second
	// housekeepEvery is how often outputs that are no longer wanted are removed.
	housekeepEvery = time.Minute

	// retryFirst and maxRetry are the first and the longest pause between tries of a task.
	retryFirst = 200 * time.Millisecond
	maxRetry   = 10 * time.Second
	// repeatAfter is how long the worker waits before it repeats a successful task that
	// the farm still lists. The farm may have made the list before the task succeeded.
	repeatAfter = 5 * time.Second

	// keptAfterSettled is how long outputs stay after the farm stopped listing their
	// build. The list may have come from a coordinator that lags behind.
	keptAfterSettled = 10 * time.Minute
	// inlineBytes is how many bytes of a build's small files stay in memory until the result is kept. A direct answer has
	// only inlineAnswerBytes, because it stays in memory until its shift comes.
	inlineBytes       = 4 << 20
	inlineAnswerBytes = 64 << 10
	// packedBytes is the largest total size of a result's files on the disk that are copied into its pack file. A larger
	// result stays a directory. Each file counts packedFileBytes extra, for the time that removing it takes.
	packedBytes     = 4 << 20
	packedFileBytes = 4 << 10
	// ownBytes is the part of Config.StoreSize that is reserved for the worker's two log files and its state database.
	ownBytes = 2*maxLogFileBytes + 16<<20
	// keptBuilds is the maximum number of kept results.
	keptBuilds = 4096

	// bidAge is how long the nonce of a bid is kept. No build waits longer for an award,
	// even with a week of outages.
	bidAge = 8 * 24 * time.Hour

	// promiseMargin is the minimum time for which the worker keeps a stored result after offering it in a bid. The time
	// must cover the auction until the worker wins. That takes only a minute or two, even with grace periods and with
	// failures of the coordinator that runs the auction.
	promiseMargin = time.Hour
	// promiseStints is used to compute how long the worker keeps a stored result that it has offered in a bid. It is how
	// many full build durations may pass before that bid wins. Another bidder may win first, wait for one duration, run for
	// a second one and then fail. Only then does the next bidder get the build. The number does not allow for several such
	// failures in a row.
	promiseStints = 2
	// promiseMillisPerMB is how much each MB of input adds to a build's time. The value matches a
	// new farm with prices.
	promiseMillisPerMB = build.SlowLineMillisPerMB

	// askAge is how long the worker keeps the nonce of a sealed price that it has offered to a pool (an ask). The offer
	// stays valid until the pool has work, and a pool may be idle for a long time.
	askAge = 366 * 24 * time.Hour

	// estimateSamples is how many past durations go into a median. estimateActions is how many actions
	// the worker keeps durations for. Other actions are estimated from all builds on the platform.
	estimateSamples = 9
	estimateActions = 4096

	// defaultEstimateMillis is the assumed duration of a build while the worker has no past
	// builds. Half a minute is typical for a compilation.
	defaultEstimateMillis = 30_000
	// fetchBytesPerMilli is how fast a worker expects to get a build's inputs: 50 MB a second.
	fetchBytesPerMilli = 50_000
	// auctionMillis is the time from the start of bidding to the award, with the default auction
	// windows.
	auctionMillis = 1_000

	// feedPause is how long a worker waits before it reconnects to the farm's stream of
	// duties.
	feedPause = time.Second

	// maxLogFileBytes is the size at which the log file is renamed to NAME.1.
	maxLogFileBytes = 16 << 20
)
