package batch

import (
	"cmp"
	"time"

	"gavel/api/action"
	"gavel/cas/tree"
)

// Agreeing on a build costs the farm as much as running some twenty short actions, however few actions the build has.
// So short actions are combined into a shift, and wait briefly if more are likely to come.
const (
	// shortBelow decides which actions are short enough to be batched into one build: their worst-case run time must be
	// below it. It is far below the time limit that each action in a batch gets.
	shortBelow = action.RowMillis * time.Millisecond / 4
	// leastLength is the shortest run time at which a shift (one build that runs a batch of short actions) can count as
	// full. Less work is not split into two shifts, because the second shift would cost more time than running in parallel
	// saves.
	leastLength = 300 * time.Millisecond
	// maxLength is the run time at which a shift (one build that runs a batch of short actions) is always full. It is
	// short because every action must wait for the end of its shift.
	maxLength = 2 * time.Second
	// lull is how long the queue waits for the client's next action before it submits a shift (one build that runs a batch
	// of short actions). This wait applies if the farm is building no shift, or if the next shift is nearly full.
	lull = 30 * time.Millisecond
	// timeoutEach and maxTimeout say how long an action waits for others to join its batch. It waits timeoutEach for
	// each action that a full batch would hold, but no longer than maxTimeout.
	timeoutEach = 20 * time.Millisecond
	maxTimeout  = 500 * time.Millisecond
	// scoutFor is how long actions of a kind that has never run, such as the first CppCompile actions, are held back.
	// Meanwhile the first of them runs, and shows how long that kind takes. Without this wait, dozens of short actions
	// would each be built alone instead of in one batch.
	scoutFor = 500 * time.Millisecond
	// answeredFor is how long the queue collects actions that already have a direct answer, before it submits them as one
	// build. The delay is harmless, because no client waits for that build.
	answeredFor = time.Second
)

// Capacity describes how many runs the order's pool can do at once, and how many runs each action needs.
type Capacity struct {
	Slots int // of the pool's present workers
	Runs  int // of each action: the builder's, and those of the validators
}

// maxBuilds returns how many builds may be in flight at the farm. That is more than the workers can run at once, so
// that the farm can assign the next build while one runs. Further actions stay in the queue, where the runs of
// different clients take turns.
func (c Capacity) maxBuilds() int { return c.Slots + c.Slots/2 + 2 }

// shifts returns how many shifts (builds that each run a batch of actions) the farm can run at once. It is at least
// two, so that the farm can assign the next shift to workers while one runs.
func (c Capacity) shifts() int { return max(2, c.Slots/max(1, c.Runs)) }

// fullShift returns the limits at which a shift (one build that runs a batch of short actions) is full: a number of
// actions, and a run time. The argument `inFlight` is how many short actions the client has outstanding at a time. The
// argument `each` is the time that one action adds to a shift.
func (c Capacity) fullShift(inFlight int, each time.Duration) (rows int, length time.Duration) {
	work := time.Duration(inFlight) * each
	parts := min(max(1, int(work/leastLength)), c.shifts())
	length = min(work/time.Duration(parts), maxLength)
	return min(max(1, int((length+each-1)/each)), action.MaxRows), max(length, leastLength)
}

// load collects the actions that will be batched into one build. Their inputs form one tree, which must stay within the
// limits on a tree's bytes and entries.
type load struct {
	rows           []*Row
	maximum        int // rows, by the strictest of them
	length         time.Duration
	bytes, entries int64
}

// tryAdd adds the action r to the batch l. It does nothing if the batch is full, or if r's Group differs from that of
// the batch's actions. The arguments `rows` and `length` limit the batch's number of actions and its run time. The
// first action always fits.
func (l *load) tryAdd(r *Row, rows int, length time.Duration) {
	maximum := min(cmp.Or(l.maximum, rows), r.Most)
	if len(l.rows) > 0 && (r.Group != l.rows[0].Group || len(l.rows) >= maximum || l.length >= length ||
		l.bytes+r.Bytes > tree.DefaultLimits.Bytes/2 || l.entries+r.Entries > tree.DefaultLimits.Entries/2) {
		return
	}
	l.rows, l.maximum = append(l.rows, r), maximum
	l.length, l.bytes, l.entries = l.length+r.adds, l.bytes+r.Bytes, l.entries+r.Entries
}
