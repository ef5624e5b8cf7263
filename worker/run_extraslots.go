package worker

import (
	"context"
	"errors"
	"time"

	"gavel/internal/base/retry"
	"gavel/worker/engine"
)

// A machine that is drawn to validate may be busy with a long build, which would delay the verdict. So the worker runs a
// waiting validation in an extra slot, alongside the builds in its normal slots.
//
// Under build.RuleSeatsBeside the farm gives all these builds more time, and every validation may finish in
// the extra slot. Under older rules, only a quick validation may finish there. The worker stops a validation
// that is slow or hits a limit, and restarts it in a normal slot. The farm counts a build's time limit from
// the moment when the worker reports the start. So the worker delays that report until the build can no longer
// be restarted.

// errNotQuick is the cancellation cause of a build that has used up its time in an extra slot.
var errNotQuick = errors.New("the build exceeded the time limit for extra build slots")

// runInExtraSlot runs a validation in an extra slot, if one becomes free before a normal slot does. It
// returns nil, nil if the caller must build in a normal slot.
func (w *executor) runInExtraSlot(ctx context.Context, l assignment, j *Job, place *slotRequest) (*Product, error) {
	if l.builder || place.ready() {
		return nil, nil
	}
	a, err := engine.FetchAction(ctx, w.blobs, l.action)
	if err != nil {
		return nil, nil // the build fetches the action again in a normal slot, and reports the error then
	}
	limits, since := l.allowance.limits(a), time.Now()
	pauses := retry.Backoff{First: extraLook, Most: maxExtraLook}
	for {
		if leave, maximum := w.neighbours.extraSlot(limits, time.Since(since), l.vary == 0 && l.runs <= 1); leave != nil {
			defer leave()
			j.beside = true
			w.log.Info("builds beside its slots", "build", full(l.build), "lease", short(l.id))
			if maximum > 0 {
				return w.runWithoutSlot(ctx, j, place, l.start, leave, maximum)
			}
			go func() {
				<-place.granted // a normal slot is granted, or the build has ended
				leave()
			}()
			j.Begin = beginWith(l.start)
			return w.repeat(ctx, l, j)
		}
		select {
		case <-time.After(pauses.Next()):
		case <-place.granted:
			return nil, nil
		}
	}
}

// runWithoutSlot runs a build that holds none of the worker's normal slots. The build either has an extra slot, or runs
// while the machine is idle. The argument `maximum` limits how long it may run that way; 0 means no limit.
//
// If a normal slot becomes free meanwhile, the build moves there and the limit no longer applies. runWithoutSlot then
// calls `leave`, which gives up the extra slot or the permission to use idle time. The result nil, nil means that the
// caller must run the build again in a normal slot.
func (w *executor) runWithoutSlot(ctx context.Context, j *Job, place *slotRequest, start, leave func(), maximum time.Duration) (*Product, error) {
	run, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	j.Begin = beginWith(func() {})
	type end struct {
		p   *Product
		err error
	}
	ended := make(chan end, 1)
	go func() {
		p, err := w.executeWithRetries(run, j)
		ended <- end{p, err}
	}()
	var over <-chan time.Time
	if maximum > 0 {
		over = time.After(maximum)
	}
	granted, kept := place.granted, false
	for {
		select {
		case e := <-ended:
			switch {
			case e.err != nil && ctx.Err() == nil && !kept:
				return nil, nil // the build was too slow, or lacked memory that a normal slot would provide
			case e.err != nil:
				return nil, e.err
			case !kept && e.p.Manifest.Status.ResourceLimit():
				return nil, nil // the command hit a limit, perhaps for lack of memory, so run it again in a normal slot
			case !kept && j.idle != nil:
				return e.p, nil // the farm accepts a rebuild's commitment without a start command
			}
			start()
			return e.p, nil
		case <-granted:
			granted = nil
			if place.ready() {
				kept = true
				leave()
				start()
			}
		case <-over:
			if !kept {
				granted = nil // this run is being stopped, so leave the slot for the next run
				stop(errNotQuick)
			}
		}
	}
}
