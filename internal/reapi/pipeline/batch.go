package pipeline

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"path"
	"slices"
	"sync"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	"gavel/api/action"
	"gavel/internal/assurance"
	"gavel/internal/base/caches"
	"gavel/internal/base/retry"
	"gavel/internal/reapi/batch"
	"gavel/raftfsm/build"
)

const (
	// directBelow limits direct answers: an action gets one only while fewer than directBelow actions are in flight. With
	// more, it is cheaper to batch them into one build.
	directBelow = 8
	// directWithin is the longest expected run time of an action that gets a direct answer.
	directWithin = 500 * time.Millisecond
)

// batcher is the stage that queues actions, and submits as many builds as the farm has room for. It combines short actions into
// one build, called a shift. An action that is built alone is handled as a batch with one row.
type batcher struct {
	next    Executor
	order   *liveOrder
	alone   bool
	store   *blobs
	tasks   *tasks
	log     *slog.Logger
	changed chan struct{} // wakes the dispatch goroutine
	crowded chan struct{} // wakes the reportDemand goroutine

	recalled chan struct{} // closed when history has the times of earlier pipelines, or will get none
	measured chan struct{} // wakes the shareRunTimes goroutine

	mu      sync.Mutex // guards the fields below, and row.batch
	queue   *batch.Queue
	means   *batch.Means
	history *batch.History
	waiting map[*row]bool // the queued rows for which a client is waiting
}

// row is an action that is queued to be built, alone or in a batch.
type row struct {
	Action
	done  chan outcome // buffers one value
	batch *flight      // nil while the row is queued
}

// outcome is what a build gave for one of its actions: an answer, an error, or a request to retry. If the field `again`
// is not 0, the action must be built again, in a batch of at most that many actions.
type outcome struct {
	answer Answer
	err    error
	again  int
	seen   batch.Estimate // how long the row took; zero if unknown
	outran time.Duration  // if not 0, the row was stopped after this time
	final  func() outcome // waits for the outcome with the verdict; nil unless the answer is provisional
}

// flight is a batch of actions that the farm is building as one build. The build is cancelled when no client waits for
// any of these actions.
type flight struct {
	wanted int
	cancel context.CancelCauseFunc
}

func newBatcher(next Executor, order *liveOrder, store *blobs, t *tasks, c Config) *batcher {
	b := &batcher{next: next, order: order, means: batch.NewMeans(), alone: c.Order.Alone, store: store, tasks: t, log: c.Log, changed: make(chan struct{}, 1), queue: batch.NewQueue()}
	b.crowded, b.waiting = make(chan struct{}, 1), map[*row]bool{}
	if c.Demand != nil {
		t.all.Go(func() { b.reportDemand(c.Demand) })
	}
	b.history = batch.NewHistory(b.queue.Estimator, b.means)
	b.recalled, b.measured = make(chan struct{}), make(chan struct{}, 1)
	if c.RunTimes != nil {
		t.all.Go(func() { b.shareRunTimes(c.RunTimes) })
	} else {
		close(b.recalled)
	}
	t.all.Go(b.dispatch)
	return b
}

func keyOf(a Action) batch.Key {
	k := batch.Key{Kind: a.Metadata.GetActionMnemonic() + " " + path.Base(a.Action.Argv[0])}
	if len(a.Action.Outputs) > 0 {
		k.Output = path.Join(a.Action.OutputBase(), a.Action.Outputs[0])
	}
	return k
}

// worthDirectAnswer reports whether a direct answer is worthwhile: the action is known to be short, and few other actions are
// in flight.
func (b *batcher) worthDirectAnswer(a Action) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	e, known := b.queue.Expect(keyOf(a), time.Now())
	return !b.alone && known && e.Takes < directWithin && b.queue.InFlight() < directBelow
}

// change runs the given function with b.mu held, and then wakes the dispatch goroutine.
func (b *batcher) change(do func()) {
	b.mu.Lock()
	do()
	b.mu.Unlock()
	retry.Wake(b.changed)
}

// Execute implements Executor.
func (b *batcher) Execute(ctx context.Context, a Action) (Answer, error) {
	if b.alone || a.outran > 0 || !a.Action.Annexed { // the rows of a shift are read from its side outputs
		return b.finish(ctx, a, outcome{again: 1})
	}
	return b.finish(ctx, a, b.try(ctx, a, action.MaxRows))
}

func (b *batcher) finish(ctx context.Context, a Action, o outcome) (Answer, error) {
	for a.builder = (build.ID{}); o.again > 0; {
		a.outran = max(a.outran, o.outran)
		o = b.try(ctx, a, o.again)
	}
	if o.final != nil {
		a.provisional, a.Progress = false, nil
		o.answer.Final = caches.Once(func() (Answer, error) { return b.finish(b.tasks.ctx, a, o.final()) })
	}
	return o.answer, o.err
}

// try queues an action and waits for the outcome. The argument `maximum` limits the size of the batch in which the action
// is built; 1 means that it is built alone.
func (b *batcher) try(ctx context.Context, a Action, maximum int) (o outcome) {
	a.report(Progress{Stage: repb.ExecutionStage_QUEUED})
	select {
	case <-b.recalled:
	case <-ctx.Done():
		return outcome{err: ctx.Err()}
	}
	r := &row{Action: a, done: make(chan outcome, 1)}
	queued := &batch.Row{
		Key: keyOf(a), Item: r, Invocation: a.Metadata.GetToolInvocationId(), Priority: int64(a.Priority), Most: maximum,
		Group: groupOf(a, b.order.limitsOf(a)), Answered: a.builder != build.ID{}, Bytes: a.InputBytes, Entries: a.inputs,
	}
	b.change(func() {
		b.history.Recall(queued.Key, time.Now())
		o.err = b.queue.Add(queued, time.Now())
		b.setWaiting(r, o.err == nil)
	})
	if o.err != nil {
		return outcome{err: status.Error(codes.ResourceExhausted, o.err.Error())}
	}
	select {
	case o = <-r.done:
		return o
	case <-ctx.Done():
	}
	b.change(func() {
		b.setWaiting(r, false)
		b.queue.Remove(queued)
		if r.batch != nil {
			if r.batch.wanted--; r.batch.wanted == 0 {
				r.batch.cancel(context.Cause(ctx))
			}
		}
	})
	return outcome{err: ctx.Err()}
}

// dispatch starts builds until the pipeline stops.
func (b *batcher) dispatch() {
	for {
		c := b.order.capacity()
		b.mu.Lock()
		queued, at := b.queue.Next(time.Now(), c)
		for ; queued != nil; queued, at = b.queue.Next(time.Now(), c) {
			b.start(queued)
		}
		pause := time.Duration(math.MaxInt64)
		if !at.IsZero() {
			pause = time.Until(at)
		}
		if b.queue.InFlight() > 0 {
			pause = min(pause, InfoFor) // check again, because more workers may have joined
		}
		b.mu.Unlock()
		if !retry.PauseOr(b.tasks.ctx, pause, b.changed) {
			return
		}
	}
}

// start submits a batch to the farm in the background. The caller holds b.mu.
func (b *batcher) start(queued []*batch.Row) {
	ctx, cancel := context.WithCancelCause(b.tasks.ctx)
	f, rows := &flight{len(queued), cancel}, make([]*row, len(queued))
	for i, q := range queued {
		rows[i] = q.Item.(*row)
		rows[i].batch = f
		b.setWaiting(rows[i], false)
	}
	expected := b.expect(rows)
	recalled := slices.ContainsFunc(rows, func(r *row) bool { return r.outran == 0 && b.means.Recalled(keyOf(r.Action)) })
	b.tasks.run(func() {
		defer cancel(nil)
		var whole Answer
		a, err := shiftOf(rows)
		a.expected, a.recalled = expected, recalled
		if err == nil {
			whole, err = b.next.Execute(ctx, a)
		}
		outcomes := b.outcomes(rows, whole, err)
		b.change(func() { b.queue.Done(queued) })
		for i, r := range rows {
			r.done <- outcomes[i]
		}
	})
}

// outcomes divides the answer of a build among the actions that were batched into it, and updates the estimates of
// their run times.
func (b *batcher) outcomes(rows []*row, whole Answer, err error) []outcome {
	if err != nil {
		o := outcome{err: err}
		if stop, ok := errors.AsType[stoppedError](err); ok {
			b.log.Info("an action runs longer than expected, and is submitted again with more time", "action", rows[0].Name, "stopped_after", stop.after)
			o = outcome{again: 1, outran: stop.after}
		} else if inShift(rows) > 0 && !errors.Is(err, api.ErrOutcomeUnknown) && !errors.Is(err, api.ErrNoCluster) && !errors.As(err, new(orderError)) {
			b.log.Info("a shift ended without a result, so its actions are retried", "actions", len(rows), "why", err)
			o = outcome{again: max(1, len(rows)/2)}
		}
		return slices.Repeat([]outcome{o}, len(rows))
	}
	out := split(b.tasks.ctx, b.store, whole, inShift(rows))
	final := caches.Once(func() ([]outcome, error) {
		last, err := whole.Final()
		return b.outcomes(rows, last, err), nil
	})
	b.change(func() {
		b.learnTimes(rows, whole, out)
		for i, r := range rows {
			b.history.Ran(keyOf(r.Action))
			if out[i].seen.Takes > 0 {
				b.queue.Learn(keyOf(r.Action), out[i].seen)
			}
			if out[i].answer.Assurance.Verdict == assurance.NotReproducible {
				b.queue.Avoid(keyOf(r.Action), time.Now())
			}
			if out[i].again == 0 && whole.Final != nil {
				out[i].final = func() outcome { all, _ := final(); return all[i] }
			}
		}
	})
	retry.Wake(b.measured)
	return out
}
