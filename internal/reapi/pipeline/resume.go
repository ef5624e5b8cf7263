package pipeline

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"golang.org/x/sync/semaphore"

	"gavel/api"
	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/assurance"
	"gavel/raftfsm/build"
)

const (
	// MaxRecent is how many of an account's newest builds are looked at.
	MaxRecent = 500
	// tailMillis is how long before the account's last submission a build may have settled whose result a process
	// that died has not put into the cache.
	tailMillis = 2 * 60_000
	// runningFor is how long after a look at the farm a build that ran then counts as the client's own execution.
	runningFor = 5 * time.Minute
	// readsAtOnce bounds the builds whose actions are read at the same time.
	readsAtOnce = 16
)

// resume gives an action the result of a build that the account has submitted already, so that nothing is paid twice.
// The farm is the record of those builds. It is asked at the first action, for an execution that this process does
// not know, and after the farm was out of reach.
type resume struct {
	next, farm Executor
	recent     func(context.Context) ([]*gavelv1.Build, error)
	order      func() assurance.Order
	store      *blobs
	tasks      *tasks

	stale  atomic.Bool         // the next action must look
	turn   *semaphore.Weighted // guards what follows, and is held while the farm is asked
	looked time.Time           // when the last look began
	rows   map[build.ID]*earlier
}

// earlier is an action in such a build.
type earlier struct {
	build *gavelv1.Build
	row   int                       // -1 if it was built alone
	all   func() ([]outcome, error) // waits for the answers of all its actions
	used  atomic.Bool               // a client has waited for it to the end
}

// Execute implements Executor.
func (r *resume) Execute(ctx context.Context, a Action) (answer Answer, err error) {
	if a.User != nil { // a build does not say for which user it runs
		return r.next.Execute(ctx, a)
	}
	defer func() {
		if errors.Is(err, api.ErrOutcomeUnknown) || errors.Is(err, api.ErrNoCluster) { // its build may run
			r.stale.Store(true)
		}
	}()
	e, own, err := r.find(ctx, a)
	if err != nil {
		return Answer{}, err
	}
	if e == nil || a.Fresh && !own || e.build.Pool != cmp.Or(a.Place.Pool, r.order().Pool) {
		return r.next.Execute(ctx, a)
	}
	a.report(Progress{repb.ExecutionStage_EXECUTING, build.ID(e.build.Id), e.row >= 0})
	all, err := wait(ctx, r.tasks, e.all) // others may want the build, so this client does not cancel it
	if errors.Is(err, api.ErrNoCluster) || err != nil && ctx.Err() != nil {
		return Answer{}, err
	}
	if e.used.Store(true); err == nil {
		answer = all[max(0, e.row)].answer
	}
	if m := answer.Manifest; m == nil || !own && failed(m) { // a failure is not repeated
		return r.next.Execute(ctx, a)
	}
	answer.earlier = true
	return answer, nil
}

// find returns the earlier build of an action, if it has one. own says that it is the execution that the client waits for.
func (r *resume) find(ctx context.Context, a Action) (e *earlier, own bool, err error) {
	asked := time.Now()
	if err := r.turn.Acquire(ctx, 1); err != nil {
		return nil, false, err
	}
	defer r.turn.Release(1)
	sum := a.Action.Digest.Sum()
	if e = r.rows[sum]; e != nil && e.used.Load() {
		delete(r.rows, sum)
	}
	if r.stale.Swap(false) || r.rows == nil || a.Resumed && r.rows[sum] == nil && r.looked.Before(asked) {
		r.looked = time.Now()
		if r.rows, err = r.look(ctx); err != nil {
			return nil, false, err
		}
	}
	e = r.rows[sum]
	ran := e != nil && !ended(e.build) && time.Since(r.looked) < runningFor
	return e, a.Resumed || ran && !a.verified && a.builder == build.ID{}, nil
}

// look reads the actions of the builds that run or have just settled.
func (r *resume) look(ctx context.Context) (map[build.ID]*earlier, error) {
	builds, err := r.recent(ctx)
	if err != nil {
		return nil, err
	}
	var last int64
	for _, b := range builds {
		last = max(last, b.SubmittedMillis)
	}
	var mu sync.Mutex
	rows := map[build.ID]*earlier{}
	err = cas.Parallel(ctx, readsAtOnce, builds, func(ctx context.Context, b *gavelv1.Build) error {
		if ended(b) && (!b.Delivered || b.SettledMillis > 0 && b.SettledMillis < last-tailMillis) {
			return nil
		}
		of, actions, err := r.actionsOf(ctx, b)
		if errors.Is(err, api.ErrNoCluster) || cas.StoreFailed(err) { // the next action looks again
			return err
		}
		if err != nil { // it is gone from the store, or a challenge of another account's build
			return ctx.Err()
		}
		all := once(func() ([]outcome, error) {
			whole, err := r.farm.Execute(r.tasks.ctx, Action{Prepared: &Prepared{Action: of, Place: action.Place{Pool: b.Pool}}, tests: actions[0].Test, earlier: build.ID(b.Id)})
			if err != nil {
				return nil, err
			}
			return split(r.tasks.ctx, r.store, whole, of.Rows()), nil
		})
		mu.Lock()
		defer mu.Unlock()
		for i, a := range actions {
			if of.Rows() == 0 {
				i = -1
			}
			if had := rows[a.Digest.Sum()]; had == nil || had.build.SubmittedMillis < b.SubmittedMillis {
				rows[a.Digest.Sum()] = &earlier{build: b, row: i, all: all}
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return rows, nil
}

// actionsOf returns the action of a build, and its rows or else the action itself.
func (r *resume) actionsOf(ctx context.Context, b *gavelv1.Build) (of *action.Action, rows []*action.Action, err error) {
	if len(b.ActionDigest) != len(build.ID{}) {
		return nil, nil, cas.ErrNotFound
	}
	raw, command, err := readAction(ctx, r.store, cas.OfSum(build.ID(b.ActionDigest), int64(b.ActionBytes)))
	if err != nil {
		return nil, nil, err
	}
	if of, err = action.Decode(raw, command); err != nil || of.Rows() == 0 {
		return of, []*action.Action{of}, err
	}
	rows, err = of.ReadRows(r.store.reader(ctx))
	return of, rows, err
}
