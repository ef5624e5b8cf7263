package pipeline

import (
	"context"
	"errors"
	"slices"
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
	"gavel/internal/base/caches"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

const (
	// MaxRecent is how many of an order's newest builds are searched for a build to resume.
	MaxRecent = 500
	// tailMillis limits which finished builds of an earlier process can be resumed. A build is too old if it settled (was
	// paid for) more than tailMillis before the order's last submission. Finished builds are resumed at all because a
	// process can die before it caches its last results.
	tailMillis = 2 * 60_000
	// runningFor is how long a build that the farm listed as running is assumed to be still running. During that time, a request for
	// the same action is treated as resuming the build.
	runningFor = 5 * time.Minute
	// readsAtOnce is the maximum number of builds whose actions are read concurrently.
	readsAtOnce = 16
)

// resume is the stage that reuses a build which another process has submitted under the same order, so that the account does not
// pay for an action twice. The stage fetches the list of such builds in three cases: for the first action, when a client resumes an
// execution that this process does not know, and after the farm was unreachable. In a coordinator the stage also rereads the list
// from local state every InfoFor, because a load balancer may move clients between coordinators at any time.
type resume struct {
	next       Executor
	farm       *farm
	recent     func(context.Context) ([]*gavelv1.Build, error)
	recentHere func() []*gavelv1.Build // may be nil
	store      *blobs
	tasks      *tasks

	stale   atomic.Bool         // the next action must fetch the list again
	turn    *semaphore.Weighted // guards the fields below, and is held while the farm is asked
	fetched time.Time           // when the last call of r.recent began
	listed  time.Time           // when the list was last read, from r.recent or r.recentHere
	builds  map[build.ID]*earlierBuild
	rows    map[build.ID]*earlierAction // by action digest; if several builds have the action, the newest is kept
}

// earlierBuild is a build that another process has submitted.
type earlierBuild struct {
	id      build.ID
	terms   *build.Terms // if the farm runs an earlier release, only the pool is set
	whole   bool         // the field `terms` is complete
	running bool         // the last list showed the build as running; resume.turn guards this field
	actions []*earlierAction
	all     func() ([]outcome, error) // waits for the answers of all actions in the build
	lost    atomic.Bool               // the function `all` failed because the farm was unreachable
}

type earlierAction struct {
	*earlierBuild
	sum  build.ID
	row  int         // -1 if the action was built alone
	used atomic.Bool // a client has taken this answer, so no other client may get it
}

// Execute implements Executor.
func (r *resume) Execute(ctx context.Context, a Action) (answer Answer, err error) {
	defer func() {
		if errors.Is(err, api.ErrOutcomeUnknown) || errors.Is(err, api.ErrNoCluster) { // the action's build may be running
			r.stale.Store(true)
		}
	}()
	e, own, err := r.find(ctx, a)
	if err != nil {
		return Answer{}, err
	}
	if e == nil {
		return r.next.Execute(ctx, a)
	}
	a.report(Progress{repb.ExecutionStage_EXECUTING, e.id, e.row >= 0})
	all, err := wait(ctx, r.tasks, e.all) // other clients may want the build, so this client must not cancel it
	if errors.Is(err, api.ErrNoCluster) || err != nil && ctx.Err() != nil {
		return Answer{}, err
	}
	e.used.Store(true)
	if err == nil {
		answer, a.outran = all[max(0, e.row)].answer, all[max(0, e.row)].outran
	} else if stop, ok := errors.AsType[stoppedError](err); ok {
		a.outran = stop.after
	}
	if m := answer.Manifest; m == nil || !own && failed(m) { // do not reuse an earlier failure
		return r.next.Execute(ctx, a)
	}
	answer.earlier = true
	return answer, nil
}

// find returns the earlier build that may answer an action, or nil. `own` is true if the client is resuming this very
// build. The build's result is then used even if the command failed.
func (r *resume) find(ctx context.Context, a Action) (e *earlierAction, own bool, err error) {
	if a.User != nil { // a build does not record its user, so a user's action cannot resume a build
		return nil, false, nil
	}
	asked := time.Now()
	if err := r.turn.Acquire(ctx, 1); err != nil {
		return nil, false, err
	}
	defer r.turn.Release(1)
	if err := r.refresh(ctx, a.Resumed && r.fetched.Compare(asked) <= 0); err != nil {
		return nil, false, err
	}
	if e = r.rows[a.Action.Digest.Sum()]; e == nil || e.used.Load() || r.farm.own.Contains(e.id) || !e.suits(a, r.farm.orderNow(a)) {
		return nil, false, nil
	}
	running := e.running && time.Since(r.listed) < runningFor
	switch {
	case a.cacheless: // a do_not_cache build is never shared: resume it only while it runs, because an ended one may be an earlier request's
		if own = a.Resumed && running && !e.used.Swap(true); !own {
			return nil, false, nil
		}
	case a.Resumed:
		own = true
	default: // a running build counts as the client's own, but not for a test, a forced check or a direct answer: with Fresh, those run again
		own = running && !a.Action.Test && !a.verified && a.builder == build.ID{}
	}
	if a.Fresh && !own {
		return nil, false, nil
	}
	return e, own, nil
}

// suits reports whether the earlier build b can stand in for a new build of the action. It must have the right pool,
// the machine kind that the action asks for, and as many validators as o requires.
func (b *earlierBuild) suits(a Action, o assurance.Order) bool {
	return b.terms.Pool == o.Pool && (a.Place.Kind == "" || a.Place.Kind == b.terms.Kind) && (!b.whole || b.terms.Order().Validators >= o.Validators)
}

// refresh reloads the list of builds if the list is out of date, or if fetch is true.
func (r *resume) refresh(ctx context.Context, fetch bool) (err error) {
	var list []*gavelv1.Build
	switch now := time.Now(); {
	case r.stale.Swap(false) || r.rows == nil || fetch:
		r.fetched = now
		list, err = r.recent(ctx)
	case r.recentHere != nil && now.Sub(r.listed) >= InfoFor:
		list = r.recentHere()
	default:
		return nil
	}
	if err == nil {
		err = r.indexBuilds(ctx, list)
	}
	if err != nil { // the next action tries again
		r.stale.Store(true)
	}
	return err
}

// indexBuilds replaces the index of the builds that can be resumed (r.builds) and of their actions (r.rows). From the
// given list it takes the builds that other processes submitted, and that are still running or were recently delivered.
func (r *resume) indexBuilds(ctx context.Context, list []*gavelv1.Build) error {
	var last int64
	for _, b := range list {
		last = max(last, b.SubmittedMillis)
	}
	list = slices.DeleteFunc(list, func(b *gavelv1.Build) bool {
		return len(b.Id) != len(build.ID{}) || r.farm.own.Contains(build.ID(b.Id)) || ended(b) && (!b.Delivered || b.SettledMillis > 0 && b.SettledMillis < last-tailMillis)
	})
	var mu sync.Mutex
	builds := map[build.ID]*earlierBuild{}
	err := cas.Parallel(ctx, readsAtOnce, list, func(ctx context.Context, b *gavelv1.Build) (err error) {
		e := r.builds[build.ID(b.Id)]
		if e == nil || e.lost.Load() {
			e, err = r.read(ctx, b)
		}
		if errors.Is(err, api.ErrNoCluster) || cas.StoreFailed(err) {
			return err
		}
		if err != nil { // skip the build: its action is no longer stored, or it is a challenge of another account's build
			return ctx.Err()
		}
		mu.Lock()
		defer mu.Unlock()
		builds[e.id], e.running = e, !ended(b)
		return nil
	})
	if err != nil {
		return err
	}
	r.builds, r.rows, r.listed = builds, map[build.ID]*earlierAction{}, time.Now()
	for _, b := range slices.Backward(list) {
		if e := builds[build.ID(b.Id)]; e != nil {
			for _, a := range e.actions {
				r.rows[a.sum] = a
			}
		}
	}
	return nil
}

func (r *resume) read(ctx context.Context, b *gavelv1.Build) (*earlierBuild, error) {
	e := &earlierBuild{id: build.ID(b.Id), terms: new(build.Terms)}
	if e.whole = wire.Decode(b.Terms, e.terms) == nil; !e.whole {
		e.terms = &build.Terms{Pool: b.Pool}
	}
	of, actions, err := r.actionsOf(ctx, b)
	if err != nil {
		return nil, err
	}
	for i, a := range actions {
		if of.Rows() == 0 {
			i = -1
		}
		e.actions = append(e.actions, &earlierAction{earlierBuild: e, sum: a.Digest.Sum(), row: i})
	}
	tests := actions[0].Test
	e.all = caches.Once(func() ([]outcome, error) {
		whole, err := r.farm.Execute(r.tasks.ctx, Action{Prepared: &Prepared{Action: of, Place: action.Place{Pool: e.terms.Pool, Kind: e.terms.Kind}}, tests: tests, earlier: e.id})
		e.lost.Store(errors.Is(err, api.ErrNoCluster))
		if err != nil {
			return nil, err
		}
		return split(r.tasks.ctx, r.store, whole, of.Rows()), nil
	})
	return e, nil
}

// actionsOf reads the action of build b, and returns it as the result `of`. If that action is a shift (a batch of
// actions), the result `rows` lists the actions in the batch. Otherwise `rows` has only the build's action.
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
