package worker

import (
	"context"
	"errors"
	"sync"
	"time"

	"gavel/worker/engine"
)

// A machine that is drawn to validate may be busy with a long build, and the verdict would wait for that. So while a
// validation waits for a slot, the worker runs it in an extra slot, beside the builds in its slots.
//
// Under build.RuleSeatsBeside the farm gives all of them more time meanwhile, and a validation of any kind and length
// runs to its end there. Under older rules only a quick one does. If it is not quick, or hits a limit, the worker stops
// it and runs it again in the slot. The worker then tells the farm that the build has begun only when this can no longer
// happen, because the farm bounds the build's time from then on.

// errNotQuick is why a build in an extra slot is stopped when its time there is over.
var errNotQuick = errors.New("the build takes longer than is allowed in an extra seat")

// beside builds in an extra slot if one is free before the slot is. It returns nil and no
// error if the caller must build in the slot.
func (w *workshop) beside(ctx context.Context, l assignment, j *Job, place *place, begin func(context.Context) func() error) (*Product, error) {
	if l.builder || place.ready() {
		return nil, nil
	}
	a, err := engine.FetchAction(ctx, w.blobs, l.action)
	if err != nil {
		return nil, nil // the build in the slot fetches it again and reports the error
	}
	limits, since := l.allowance.limits(a), time.Now()
	for look := extraLook; ; look = min(2*look, extraLookMost) {
		if leave, most := w.neighbours.extraSlot(limits, time.Since(since), l.vary == 0 && l.runs <= 1); leave != nil {
			defer leave()
			j.beside = true
			w.log.Info("builds beside its slots", "build", full(l.build), "lease", short(l.id))
			if most > 0 {
				return w.outside(ctx, j, place, sync.OnceValue(func() error { return begin(ctx)() }), leave, most)
			}
			go func() {
				<-place.granted // the slot has come, or the build has ended
				leave()
			}()
			j.Begin = begin
			return w.repeat(ctx, l, j)
		}
		again := time.NewTimer(look)
		select {
		case <-again.C:
		case <-place.granted:
			again.Stop()
			return nil, nil
		}
	}
}

// outside builds outside the slots: in an extra slot for at most the given time, or with 0 in idle
// time. If the slot becomes free meanwhile, the build moves to the slot: its time there is not
// limited, and leave gives back the place that it had.
func (w *workshop) outside(ctx context.Context, j *Job, place *place, begun func() error, leave func(), most time.Duration) (*Product, error) {
	run, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	j.Begin = func(context.Context) func() error { return func() error { return nil } }
	type end struct {
		p   *Product
		err error
	}
	ended := make(chan end, 1)
	go func() {
		p, err := w.try(run, j)
		ended <- end{p, err}
	}()
	var over <-chan time.Time
	if most > 0 {
		over = time.After(most)
	}
	granted, kept := place.granted, false
	for {
		select {
		case e := <-ended:
			switch {
			case e.err != nil && ctx.Err() == nil && !kept:
				return nil, nil // not quick, or short of memory that it has in the slot
			case e.err != nil:
				return nil, e.err
			case !kept && e.p.Manifest.Status.ResourceLimit():
				return nil, nil // perhaps for lack of memory
			case !kept && j.idle != nil:
				return e.p, nil // the farm takes the commitment of a rebuild without a start
			}
			return e.p, begun()
		case <-granted:
			if granted = nil; place.ready() {
				kept = true
				leave()
				go func() { _ = begun() }() // the call at the end of the build repeats it if it fails
			}
		case <-over:
			if !kept {
				granted = nil // the slot is used by the next try
				stop(errNotQuick)
			}
		}
	}
}
