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
	// MaxRecent is how many of an account's newest builds are searched.
	MaxRecent = 500
	// A process can die before it caches its last results, so recently settled builds are resumed too.
	// tailMillis is how far to look back from the account's last submission.
	tailMillis = 2 * 60_000
	// runningFor applies to a build that was still running when the list of builds was fetched. For this long
	// after the fetch, a request for the same action is treated as resuming that build.
	runningFor = 5 * time.Minute
	// readsAtOnce is the maximum number of builds whose actions are read concurrently.
	readsAtOnce = 16
)

// resume is the stage that answers an action from a build that the account has already submitted, so that the
// account does not pay for the action twice. It fetches the list of those builds from the farm in three cases: for
// the first action, when a client resumes an execution that this process does not know, and after the farm was
// unreachable.
type resume struct {
	next, farm Executor
	recent     func(context.Context) ([]*gavelv1.Build, error)
	order      func() assurance.Order
	store      *blobs
	tasks      *tasks

	stale  atomic.Bool         // the next action must fetch the list again
	turn   *semaphore.Weighted // guards the fields below, and is held while the farm is asked
	looked time.Time           // when the last lookup began
	rows   map[build.ID]*earlierAction
}

// earlierAction describes one action of a build that the account has already submitted.
type earlierAction struct {
	build *gavelv1.Build
	row   int                       // -1 if the action was built alone
	all   func() ([]outcome, error) // waits for the answers of all actions in the build
	used  atomic.Bool               // a client has received the answer
}

// Execute implements Executor.
func (r *resume) Execute(ctx context.Context, a Action) (answer Answer, err error) {
	if a.User != nil { // a build does not record its user, so a user's action cannot resume a build
		return r.next.Execute(ctx, a)
	}
	defer func() {
		if errors.Is(err, api.ErrOutcomeUnknown) || errors.Is(err, api.ErrNoCluster) { // the action's build may be running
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
	all, err := wait(ctx, r.tasks, e.all) // other clients may want the build, so this client must not cancel it
	if errors.Is(err, api.ErrNoCluster) || err != nil && ctx.Err() != nil {
		return Answer{}, err
	}
	if e.used.Store(true); err == nil {
		answer = all[max(0, e.row)].answer
	}
	if m := answer.Manifest; m == nil || !own && failed(m) { // do not reuse an earlier failure
		return r.next.Execute(ctx, a)
	}
	answer.earlier = true
	return answer, nil
}

// find returns the earlier build of an action, if there is one. `own` is true if the client is resuming this very
// build. The build's result is then used even if the command failed or a.Fresh is set.
func (r *resume) find(ctx context.Context, a Action) (e *earlierAction, own bool, err error) {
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

// look returns the actions of the account's builds that are running or have just settled, by action digest.
func (r *resume) look(ctx context.Context) (map[build.ID]*earlierAction, error) {
	builds, err := r.recent(ctx)
	if err != nil {
		return nil, err
	}
	var last int64
	for _, b := range builds {
		last = max(last, b.SubmittedMillis)
	}
	var mu sync.Mutex
	rows := map[build.ID]*earlierAction{}
	err = cas.Parallel(ctx, readsAtOnce, builds, func(ctx context.Context, b *gavelv1.Build) error {
		if ended(b) && (!b.Delivered || b.SettledMillis > 0 && b.SettledMillis < last-tailMillis) {
			return nil
		}
		of, actions, err := r.actionsOf(ctx, b)
		if errors.Is(err, api.ErrNoCluster) || cas.StoreFailed(err) { // the next action tries again
			return err
		}
		if err != nil { // the action is gone from the store, or the build challenges another account's build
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
				rows[a.Digest.Sum()] = &earlierAction{build: b, row: i, all: all}
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return rows, nil
}

// actionsOf returns the action of a build, and its rows. If the action is not a
// shift, rows has only the action itself.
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
