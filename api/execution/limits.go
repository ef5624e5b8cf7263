package execution

import "time"

const (
	// seats is how many actions are at the farm at once for one account. Each needs two streams,
	// of which an account may have 64. The others wait here.
	seats = 28
	// maxWaiting bounds the actions that wait for a seat.
	maxWaiting = 100_000

	// keptFor is how long an ended operation can still be asked for.
	keptFor = 5 * time.Minute
	// maxEndedBytes bounds the ended operations that are kept. Each counts with its answer and jobBytes.
	maxEndedBytes = 128 << 20
	jobBytes      = 1 << 10
	// maxListBytes bounds a page of operations, with its framing, below the 4 MiB that gRPC's clients take.
	maxListBytes = 4<<20 - 128<<10

	// maxLogBytes is the most of a command's output that is shown. The whole log is at the farm.
	maxLogBytes = 1 << 20
	// maxShiftLogBytes is the same for all actions of a shift together.
	maxShiftLogBytes = 64 << 20
	// maxEndBytes is how much of the end of a longer one is shown if the command did not end well.
	maxEndBytes = 64 << 10
	// logPatience is how long to wait for more of the log once a build has ended.
	logPatience = 3 * time.Second

	// maxKnownDirectories bounds the bytes of directories that are kept, because the input trees
	// of one invocation have most of them in common.
	maxKnownDirectories = 64 << 20

	// maxMissingNamed bounds the missing blobs that one answer names: about 1 MiB, so that every client
	// takes the answer. The client uploads them and hears of the next.
	maxMissingNamed = 10_000
	// maxStatusBytes bounds the message of a status.
	maxStatusBytes = 2048

	// maxTries is how often an action is submitted again while the farm remembers the requests,
	// after results that are not kept.
	maxTries = 1000
	// maxEarlier is how many of the newest builds are searched for what an earlier process began.
	maxEarlier = 500

	// settleEvery is how often a build is looked at until its cost is known.
	settleEvery = 10 * time.Second
	// workersPatience is how long an action waits if too few workers are there. They may only have
	// lost their coordinators for a moment.
	workersPatience = 5 * time.Second
	// awaitPause is the pause before a build is watched again.
	awaitPause = 100 * time.Millisecond
	// abandonedAfter is how long an action that is not submitted yet waits for somebody who still
	// wants it.
	abandonedAfter = time.Minute

	// aliveEvery is how often a client is told that its action is still under way.
	aliveEvery = 10 * time.Second
)
