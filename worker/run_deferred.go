package worker

import (
	"context"
	"sync"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/sandbox"
)

// deferrals holds the assignments that may wait until the machine is idle. Each has a context that ends when the farm
// wants the assignment to run at once. Only the worker's loop uses this map.
type deferrals map[build.ID]deferral

type deferral struct {
	due context.Context
	end context.CancelFunc
}

// follow takes the farm's newest list of assignments, and returns those that are deferred. A deferred assignment may
// wait until the machine is idle. If an assignment of the previous list is no longer deferred, follow cancels its
// context `due`, which tells it to run now.
//
// A build that also runs in varied environments is never treated as deferred. All runs of such a build share one fixed
// time limit, and could exceed it at low priority.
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

// await waits until the context `due` ends, which means that the farm wants a deferred assignment to run now. It
// returns at once if `due` is nil, and fails only when ctx ends.
func await(ctx, due context.Context) error {
	if due != nil {
		select {
		case <-due.Done():
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// renew sends the heartbeats of an assignment until `stop` is called. If the farm lets the assignment wait for idle
// time, the heartbeats begin only when the farm asks for it to run.
func (w *executor) renew(ctx context.Context, l assignment) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var beating sync.WaitGroup
	beating.Go(func() {
		if await(ctx, l.due) == nil {
			// After a restart the assignment may be about to expire. So send the first heartbeat early if less
			// than half of the timeout is left.
			defer heartbeat{diskBound{w.cluster, w.disk}, w.log}.start(ctx, l.build, l.id, l.timeoutMillis, l.due == nil && l.leftMillis < l.timeoutMillis/2)()
			<-ctx.Done()
		}
	})
	return func() {
		cancel()
		beating.Wait()
	}
}

// inIdleTime runs a job at low priority while the machine is idle, if j.idle is set. Such a build holds none of the
// worker's slots. If the farm asks for the build to run now, the build continues, and moves to a slot when it gets one.
//
// The result nil, nil means that the caller must run the build: the job did not run here, or must run again. inIdleTime
// returns that result only after the build has joined the queue for a slot.
func (w *executor) inIdleTime(ctx context.Context, l assignment, j *Job, place *slotRequest) (p *Product, err error) {
	if j.idle != nil {
		w.log.Info("builds in idle time", "build", full(l.build), "lease", short(l.id))
		p, err = w.runWithoutSlot(ctx, j, place, l.start, j.idle.end, 0)
		j.idle.end()
		j.idle = nil
	}
	if p == nil && err == nil {
		<-place.joined
		err = ctx.Err()
	}
	return p, err
}

// yieldingRunner is a runner whose commands have the lowest priority until a context ends.
type yieldingRunner struct {
	sandbox.Runner
	until context.Context
}

// Run implements sandbox.Runner.
func (y yieldingRunner) Run(ctx context.Context, s sandbox.Spec) (sandbox.Result, error) {
	if y.until.Err() == nil {
		s.Yield = y.until
	}
	return y.Runner.Run(ctx, s)
}
