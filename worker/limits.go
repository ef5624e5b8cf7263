package worker

import "time"

// Bounds on what a worker reads, holds and waits for.
const (
	// diskSpareBytes is the free space below which a worker takes no work. diskHungLimit is how long a small
	// write without a sync may take before the worker stops renewing its assignments, and diskLookEvery how
	// often it looks at both.
	diskSpareBytes = 16 << 20
	diskHungLimit  = 3 * time.Second
	diskLookEvery  = 250 * time.Millisecond

	maxConfigBytes = 64 << 10

	// maxTasks bounds the tasks at one time. If the farm asks for more, the worker begins
	// the rest when earlier tasks are done.
	maxTasks = 1024

	// uploadsAtOnce is how many uploads run at the same time, so that a large one does not
	// make another miss its deadline.
	uploadsAtOnce = 2

	// logAssignmentBytes bounds what all tries of one assignment print together. It is more than
	// one try may print (sandbox.DefaultLimits) and less than the 96 MiB of sealed chunks
	// that the farm keeps. The last try may always print logAssignmentLeastBytes.
	logAssignmentBytes      = 72 << 20
	logAssignmentLeastBytes = 4 << 20
	// logChunkBytes is the size of a full chunk before it is sealed. The sealed chunk must
	// stay below seal.MaxSealedLogChunkBytes.
	logChunkBytes = 48 << 10
	// logChunksAtOnce bounds one call to AppendLog to about a megabyte.
	logChunksAtOnce = 20
	// logGather is how long a line waits for more lines. A person who follows the log does
	// not notice it, and a build that prints all the time sends only ten chunks a second.
	logGather = 100 * time.Millisecond
	// logGather grows by 1/logGatherShare of the log's age. So the log of a build that runs
	// for a week has at most 65 thousand chunks, whose seals take 3 MB.
	logGatherShare = 10_000
	// logRetryMost is the longest pause between tries to send a log. Readers of a log wait
	// longer than this for its end.
	logRetryMost = 2 * time.Second
	// logPatience is for how long the worker tries to send the end of a log before it
	// deletes it.
	logPatience = 24 * time.Hour

	// maxExtraSlots bounds the builds in extra slots, since each may need as much memory
	// and processor time as a build in a slot.
	maxExtraSlots = 8
	// defaultExtraSlots lets a quick validation pass a few long ones that run beside the slots already.
	defaultExtraSlots = 4
	// extraPatience is how long a validation waits for a slot before it joins a crowded machine.
	extraPatience = 3 * time.Second
	// extraMost is how long a build may take in an extra slot under older rules. With less than extraLeast
	// available the worker does not start one. A build that waits looks for a free one
	// after extraLook, then after twice as long each time, up to extraLookMost.
	extraMost     = 10 * time.Second
	extraLeast    = 2 * time.Second
	extraLook     = 50 * time.Millisecond
	extraLookMost = time.Second
	// lostMost is how much time a build may lose to builds in extra slots under older rules.
	// Its time limit grows by as much. The farm allows the limit and a grace, one minute by default, in
	// which the worker must also commit to the result.
	lostMost = 30 * time.Second
	// sharedLeast is the least time limit of a build beside which extra slots are given at once. A
	// build with a shorter limit ends soon anyway.
	sharedLeast = time.Minute

	// idleLook is how long a deferred rebuild watches the machine at a time. It is far longer than the gap between
	// two actions of a chain, and twenty times the unit in which the kernel counts idle time.
	idleLook = 200 * time.Millisecond
	// idleProcessors is how many processors must have been idle then: one for the rebuild's command, and half of
	// one for its work that has the usual priority. A machine that has too few for that needs idleShare of its own.
	idleProcessors = 1.5
	idleShare      = 0.75
	// A rebuild that has waited for idlePatience needs only idleLeast processors. So a machine that is never quite
	// idle works its backlog off long before the farm's bound, where first runs would wait.
	idlePatience = 15 * time.Second
	idleLeast    = 0.5
	// idleLookHolds is how long a rebuild goes on after a look. First runs may have come since, also to another
	// worker of the machine.
	idleLookHolds = 800 * time.Millisecond

	// runTries is how often the worker tries an assignment if the sandbox or a download
	// fails. Then it gives the assignment up, so that another worker can take it.
	runTries = 3

	// rootsEvery is how often the runner is asked which roots it offers.
	rootsEvery = 30 * time.Second
	// toolsSettle is how long the worker lets a change of the machine's tools finish before it looks. The
	// time doubles up to toolsSettleMost, until nothing has changed for toolsQuiet.
	toolsSettle     = 25 * time.Millisecond
	toolsSettleMost = 8 * time.Second
	toolsQuiet      = 2 * time.Second
	// housekeepEvery is how often outputs that are no longer wanted are removed.
	housekeepEvery = time.Minute

	// retryFirst and retryMost are the pauses between tries of a task.
	retryFirst = 200 * time.Millisecond
	retryMost  = 10 * time.Second
	// repeatAfter is when a task that succeeded is done again if the farm still asks for
	// it. The farm's list may have been older than the success.
	repeatAfter = 5 * time.Second

	// keptAfterSettled is how long outputs stay after the farm stopped naming their build.
	// The list may have come from a coordinator that lags behind.
	keptAfterSettled = 10 * time.Minute
	// keptBuilds bounds the number of kept results.
	keptBuilds = 4096

	// bidAge is how long the nonce of a bid is kept. No build waits longer for an award,
	// even with a week of outages.
	bidAge = 8 * 24 * time.Hour

	// promiseMargin is the least time for which a promised result is kept. The auction, the
	// reveals, failing auctioneers and the graces take a minute or two; this is many times
	// that.
	promiseMargin = time.Hour
	// promiseStints is how many full build times may pass between a bid and its award. If
	// the winner fails, the next bidder gets the award, at the latest after the winner
	// waited for one build time and ran for another. Several such failures in a row are not
	// covered.
	promiseStints = 2
	// promiseMillisPerMB is how much each MB of input adds to a build's time, as by default
	// in a farm.
	promiseMillisPerMB = 1000

	// askAge is how long the nonce of a sealed ask is kept. An ask is valid until its pool
	// has work, which may take long.
	askAge = 366 * 24 * time.Hour

	// estimateSamples is how many past durations the median is taken of. The worker
	// remembers estimateActions actions, and estimates others from all builds of the
	// platform.
	estimateSamples = 9
	estimateActions = 4096

	// defaultEstimateMillis is the assumed duration of a build while the worker has no past
	// builds to go by: half a minute, as for an ordinary compilation.
	defaultEstimateMillis = 30_000
	// fetchBytesPerMilli is how fast a worker expects to get a build's inputs: 50 MB a second.
	fetchBytesPerMilli = 50_000
	// auctionMillis is the time from the start of the bidding to the award with the default
	// windows.
	auctionMillis = 1_000

	// feedPause is how long a worker waits after it lost the connection over which the farm
	// says what it asks.
	feedPause = time.Second

	// maxLogFileBytes is the size at which the log file is renamed to NAME.1.
	maxLogFileBytes = 16 << 20
)
