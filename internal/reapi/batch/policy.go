package batch

import (
	"cmp"
	"time"

	"gavel/api/action"
	"gavel/cas/tree"
)

// To agree on a build costs the farm as much as some twenty short actions, however few it has. So short actions
// share a shift, and wait for one another where more are likely to come.
const (
	// shortBelow is how long an action may take at worst to go into a shift. It is far below the rows' time limit.
	shortBelow = action.RowMillis * time.Millisecond / 4
	// leastLength is the work below which a second shift costs more than it gains by running beside the first.
	leastLength = 300 * time.Millisecond
	// mostLength is how long a shift usually takes at most, because all its actions wait for its end.
	mostLength = 2 * time.Second
	// lull is how long an idle farm, or a shift that is nearly full, waits for the client's next action.
	lull = 30 * time.Millisecond
	// patienceEach is how long an action waits for its shift to fill, for each row of a full one, and mostPatience
	// how long in all.
	patienceEach = 20 * time.Millisecond
	mostPatience = 500 * time.Millisecond
	// scoutFor is how long others wait for the first action of their kind. Otherwise dozens of short ones would be
	// built alone.
	scoutFor = 500 * time.Millisecond
	// answeredFor is how long actions with direct answers are gathered. No client waits for their shift.
	answeredFor = time.Second
)

// Capacity is what the farm can do for an order.
type Capacity struct {
	Slots int // of the pool's present workers
	Runs  int // of each action: the builder's, and those of the validators
}

// width is how many builds may wait for their answers at the farm. It is above the slots, so that the next build
// is agreed on while one runs. The others wait here, where invocations take turns.
func (c Capacity) width() int { return c.Slots + c.Slots/2 + 2 }

// shifts is how many shifts the farm can run at once. With two, one runs while the other is agreed on.
func (c Capacity) shifts() int { return max(2, c.Slots/max(1, c.Runs)) }

// share returns the rows and the length of a full shift, if a client keeps so many short actions in flight.
func (c Capacity) share(inFlight int, each time.Duration) (rows int, length time.Duration) {
	work := time.Duration(inFlight) * each
	parts := min(max(1, int(work/leastLength)), c.shifts())
	length = min(work/time.Duration(parts), mostLength)
	return min(max(1, int((length+each-1)/each)), action.MaxRows), max(length, leastLength)
}

// load is the rows of one shift. Their inputs are one tree, which must stay within its limits.
type load struct {
	rows           []*Row
	most           int // rows, by the strictest of them
	length         time.Duration
	bytes, entries int64
}

// take adds a row if the shift is not full without it. The first one always fits.
func (l *load) take(r *Row, rows int, length time.Duration) {
	most := min(cmp.Or(l.most, rows), r.Most)
	if len(l.rows) > 0 && (r.Group != l.rows[0].Group || len(l.rows) >= most || l.length >= length ||
		l.bytes+r.Bytes > tree.DefaultLimits.Bytes/2 || l.entries+r.Entries > tree.DefaultLimits.Entries/2) {
		return
	}
	l.rows, l.most = append(l.rows, r), most
	l.length, l.bytes, l.entries = l.length+r.adds, l.bytes+r.Bytes, l.entries+r.Entries
}
