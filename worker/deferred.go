package worker

import (
	"context"
	"sync"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/sandbox"
)

// deferrals are the assignments that the farm has deferred, each with a context that ends when it is due: when the
// farm has made it an ordinary one. They belong to the worker's loop.
type deferrals map[build.ID]deferral

type deferral struct {
	due context.Context
	end context.CancelFunc
}

// follow returns the deferrals of a new list, and makes all others due. A varied build is never deferred, because
// its runs together have a time limit that forgives nothing.
func (before deferrals) follow(leases []*gavelv1.Lease) deferrals {
	now := deferrals{}
	for _, l := range leases {
		var id build.ID
		if !l.Deferred || l.Vary != 0 || idOf(l.Lease, &id) != nil {
			continue
		}
		d, known := before[id]
		if !known {
			d.due, d.end = context.WithCancel(context.Background())
		}
		now[id] = d
	}
	for id, d := range before {
		if _, still := now[id]; !still {
			d.end()
		}
	}
	return now
}

// await returns when a deferred assignment is due, or at once for a nil context. The only error is that of ctx.
func await(ctx, due context.Context) error {
	if due != nil {
		select {
		case <-due.Done():
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// renew sends the heartbeats of an assignment until stop is called. A deferred one needs none until it is due.
func (w *workshop) renew(ctx context.Context, l assignment) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var beating sync.WaitGroup
	beating.Go(func() {
		if await(ctx, l.due) == nil {
			// After a restart the assignment may be about to expire.
			defer heartbeat{diskBound{w.cluster, w.disk}, w.log}.start(ctx, l.build, l.id, l.timeoutMillis, l.due == nil && l.leftMillis < l.timeoutMillis/2)()
			<-ctx.Done()
		}
	})
	return func() {
		cancel()
		beating.Wait()
	}
}

// inIdleTime builds a job that has a turn in idle time. If its assignment becomes due meanwhile, the build goes on,
// and moves to its slot like one in an extra slot. It returns nil and no error if the caller must build, and
// then only when the assignment is due.
func (w *workshop) inIdleTime(ctx context.Context, l assignment, j *Job, place *place, begin func(context.Context) func() error) (p *Product, err error) {
	if j.idle != nil {
		w.log.Info("builds in idle time", "build", full(l.build), "lease", short(l.id))
		p, err = w.outside(ctx, j, place, sync.OnceValue(func() error { return begin(ctx)() }), j.idle.end, 0)
		j.idle.end()
		j.idle = nil
	}
	if p == nil && err == nil {
		<-place.joined
		err = ctx.Err()
	}
	return p, err
}

// yielding is a runner whose commands have the lowest priority until a context ends.
type yielding struct {
	sandbox.Runner
	until context.Context
}

// Run implements sandbox.Runner.
func (y yielding) Run(ctx context.Context, s sandbox.Spec) (sandbox.Result, error) {
	if y.until.Err() == nil {
		s.Yield = y.until
	}
	return y.Runner.Run(ctx, s)
}
