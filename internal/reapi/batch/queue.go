package batch

import (
	"errors"
	"slices"
	"time"

	"gavel/api/action"
)

// maxWaiting limits the number of actions that wait in a Queue.
const maxWaiting = 100_000

// ErrCrowded is the error of Queue.Add when too many actions wait in the queue.
var ErrCrowded = errors.New("this account has too many waiting actions")

// Row is an action that waits for its build.
type Row struct {
	Key
	Item           any    // the caller's
	Group          string // only rows of one group share a shift
	Invocation     string
	Priority       int64 // within its invocation the lower comes first
	Most           int   // rows of its build; 1 has it built alone
	Answered       bool  // it has a direct answer, so no client waits for it
	Bytes, Entries int64 // of its inputs

	came  time.Time
	adds  time.Duration
	short bool
	ready time.Time // from when it may go
	gone  bool
}

// Queue holds the actions of one order that wait to be submitted. Invocations (runs of a client such as Bazel) take
// turns, so that a large one does not keep a small one waiting. An action gains priority each time that it is passed
// over, so that no action waits for ever.
type Queue struct {
	*Estimator
	turns    [][]*Row // the rows of each invocation in order of arrival, and these in the order of their turns
	answered []*Row
	waiting  int
	scouts   map[string]time.Time // when the first action of a kind left that is not known yet
	builds   int                  // at the farm, whose clients have no answers yet
	short    int                  // short rows in these builds
	crowd    int                  // short rows that were in flight when the last of them were answered
}

// NewQueue makes an empty queue.
func NewQueue() *Queue { return &Queue{Estimator: NewEstimator(), scouts: map[string]time.Time{}} }

// Add queues an action. If the action's invocation (the run of its client) has nothing in the queue yet, that
// invocation takes the last turn.
func (q *Queue) Add(r *Row, now time.Time) error {
	r.came = now
	if r.Answered {
		q.answered = append(q.answered, r)
		return nil
	}
	if q.waiting >= maxWaiting {
		return ErrCrowded
	}
	q.waiting++
	if i := slices.IndexFunc(q.turns, func(rows []*Row) bool { return rows[0].Invocation == r.Invocation }); i >= 0 {
		q.turns[i] = append(q.turns[i], r)
	} else {
		q.turns = append(q.turns, []*Row{r})
	}
	return nil
}

// Remove takes an action that nobody wants any more out of the queue. It does nothing if the action has already left
// the queue.
func (q *Queue) Remove(r *Row) { r.gone = true }

// InFlight returns the number of actions that are queued, or are in shifts at the farm. It does not count actions that
// already have a direct answer.
func (q *Queue) InFlight() int { return q.waiting + q.short }

// Next removes from the queue, and returns, the actions for the next build. If no build is ready, the result `wake` is
// the time at which to call Next again, or zero if no action waits for a timer. Call Done for each build when its
// actions have their answers.
func (q *Queue) Next(now time.Time, c Capacity) (rows []*Row, wake time.Time) {
	q.dropRemoved()
	if len(q.answered) > 0 {
		if wake = q.answered[0].came.Add(answeredFor); !now.Before(wake) || len(q.answered) >= action.MaxRows {
			return q.nextAnswered(), wake
		}
	}
	if q.waiting == 0 || q.builds >= c.maxBuilds() {
		return nil, wake
	}
	short, share, length := q.plan(now, c)
	first, ready := q.nextReady(now)
	if first == nil {
		if wake.IsZero() || ready.Before(wake) {
			wake = ready
		}
		return nil, wake
	}
	var l load
	l.tryAdd(first, share, length)
	if first.short {
		for _, r := range short {
			if r != first {
				l.tryAdd(r, share, length)
			}
		}
		q.short += len(l.rows)
	} else if _, known := q.Expect(first.Key, now); !known && q.scouts[first.Kind].IsZero() {
		if len(q.scouts) >= maxKinds {
			clear(q.scouts)
		}
		q.scouts[first.Kind] = now
	}
	for _, r := range l.rows {
		r.gone = true
	}
	q.builds++
	q.dropRemoved()
	return l.rows, wake
}

// Done records that a build has ended, which makes room for another build. Pass it the actions that Next returned for
// that build.
func (q *Queue) Done(rows []*Row) {
	if rows[0].Answered {
		return
	}
	q.builds--
	if rows[0].short {
		q.crowd = q.InFlight()
		q.short -= len(rows)
	}
}

// dropRemoved drops the rows that were removed or submitted, and recounts the waiting rows.
func (q *Queue) dropRemoved() {
	gone := func(r *Row) bool { return r.gone }
	q.waiting, q.answered = 0, slices.DeleteFunc(q.answered, gone)
	for i := range q.turns {
		q.turns[i] = slices.DeleteFunc(q.turns[i], gone)
		q.waiting += len(q.turns[i])
	}
	q.turns = slices.DeleteFunc(q.turns, func(rows []*Row) bool { return len(rows) == 0 })
}

// plan sets the time from which each queued action may be submitted. The result `short` lists the actions that are
// short enough to be batched. The results `share` and `length` are the number of actions and the run time at which a
// batch is full.
func (q *Queue) plan(now time.Time, c Capacity) (short []*Row, share int, length time.Duration) {
	var work time.Duration
	for _, r := range slices.Concat(q.turns...) {
		e, known := q.Expect(r.Key, now)
		r.adds, r.short, r.ready = max(e.Adds, time.Millisecond), known && e.Takes < shortBelow && r.Most > 1, now
		if left, ok := q.scouts[r.Kind]; !known && ok && r.Most > 1 {
			r.ready = left.Add(scoutFor)
		}
		if r.short {
			short, work = append(short, r), work+r.adds
		}
	}
	if len(short) == 0 {
		return nil, 1, 0
	}
	share, length = c.fullShift(max(q.crowd, len(short)+q.short), work/time.Duration(len(short)))
	if full := min(share, short[0].Most); len(short) < full {
		byArrival := func(a, b *Row) int { return a.came.Compare(b.came) }
		oldest, newest := slices.MinFunc(short, byArrival).came, slices.MaxFunc(short, byArrival).came
		timeout := min(time.Duration(full)*timeoutEach, maxTimeout)
		if q.short == 0 || len(short) >= full-full/8 { // the last shift may have had a few more
			timeout = min(timeout, newest.Sub(oldest)+lull)
		}
		for _, r := range short {
			r.ready = oldest.Add(timeout)
		}
	}
	return short, share, length
}

// nextReady returns the action whose turn it is, among the queued actions that may be submitted now. If there is none,
// it returns nil and the time at which the first action will be ready.
func (q *Queue) nextReady(now time.Time) (_ *Row, ready time.Time) {
	for i, rows := range q.turns {
		best := -1
		for j, r := range rows {
			if !r.ready.After(now) && (best < 0 || r.Priority < rows[best].Priority) {
				best = j
			}
			if ready.IsZero() || r.ready.Before(ready) {
				ready = r.ready
			}
		}
		if best >= 0 {
			for _, passed := range rows[:best] {
				passed.Priority--
			}
			q.turns = append(slices.Delete(q.turns, i, i+1), rows)
			return rows[best], now
		}
	}
	return nil, ready
}

// nextAnswered removes from the queue, and returns, actions that already have a direct answer. It takes the oldest one,
// and as many others as fit into the same shift (one build that runs many short actions).
func (q *Queue) nextAnswered() []*Row {
	var l load
	for _, r := range q.answered {
		e, _ := q.Expect(r.Key, r.came)
		r.adds = min(e.Takes, shortBelow)
		l.tryAdd(r, action.MaxRows, maxLength)
	}
	q.answered = slices.DeleteFunc(q.answered, func(r *Row) bool { return slices.Contains(l.rows, r) })
	return l.rows
}
