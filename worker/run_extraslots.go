package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"gavel/api/action"
	"gavel/internal/base/retry"
	"gavel/sandbox"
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
//
// A full extra slot needs free memory for the limits of all builds. A small machine lacks that, although its builds
// rarely use their limits. It tries a validation once in a small slot, which has less memory and time.

// errNotQuick is the cancellation cause of a build that has used up its time in an extra slot.
var errNotQuick = errors.New("the build exceeded the time limit for extra build slots")

// errSmallSlot ends a build that needs more memory than its small slot has. A retry in that slot cannot help.
var errSmallSlot = fmt.Errorf("%w: the build needs more memory than is free beside the other builds", errUnfit)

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
	oneRun := l.vary == 0 && l.runs <= 1
	mayTrySmall := oneRun && len(l.warm.dirs) == 0 // a warm cache may be copied into memory
	for {
		if mayTrySmall {
			if leave, maximum, bytes := w.neighbours.smallSlot(limits, time.Since(since)); leave != nil {
				mayTrySmall = false
				p := w.runInSmallSlot(ctx, j, maximum, bytes)
				leave()
				if p != nil {
					l.start()
					return p, nil
				}
				if place.ready() || ctx.Err() != nil {
					return nil, nil
				}
			}
		}
		if leave, maximum := w.neighbours.extraSlot(limits, time.Since(since), oneRun); leave != nil {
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

// runInSmallSlot runs a build for at most `maximum`, and with at most `bytes` of memory. It returns nil unless the build
// ends within both, so that the worker never commits to a result of the smaller limits. It also gives up when the machine's
// free memory runs low, because the kernel might otherwise kill a build in a normal slot.
func (w *executor) runInSmallSlot(ctx context.Context, j *Job, maximum time.Duration, bytes int64) *Product {
	w.log.Info("tries a build beside its slots, with less memory", "build", full(j.Build), "lease", short(j.Lease), "memory_bytes", bytes)
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, stop := context.WithTimeoutCause(ctx, maximum, errNotQuick)
	defer stop()
	watching.Go(func() {
		for retry.Pause(ctx, extraLook) {
			if free, err := w.neighbours.machine.FreeBytes(); err != nil || free < bytes/2 {
				stop()
			}
		}
	})
	j.Begin, j.beside, j.smallBytes = beginWith(func() {}), true, bytes
	p, err := w.executeWithRetries(ctx, j)
	j.smallBytes = 0
	if err != nil || ctx.Err() != nil || p.Manifest.Status.ResourceLimit() {
		w.log.Info("the build waits for a slot", "build", full(j.Build), "lease", short(j.Lease), "why", cmp.Or(context.Cause(ctx), err))
		return nil
	}
	return p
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

// smallRunner stops the commands of a job in a small slot at `bytes` of memory. The command sees its own limit, so its
// result is the same as in a normal slot unless it is stopped. A stop is an error, and never a result.
type smallRunner struct {
	sandbox.Runner
	bytes int64
}

// Run implements sandbox.Runner.
func (r smallRunner) Run(ctx context.Context, s sandbox.Spec) (sandbox.Result, error) {
	s.Limits.MachineBytes = lower(s.Limits.MachineBytes, r.bytes)
	res, err := r.Runner.Run(ctx, s)
	if err == nil && res.Status == sandbox.OOM {
		return res, errSmallSlot
	}
	return res, err
}

// smallCopyBytes returns the part of a job's small slot that is set aside for a copy of the inputs.
func (s *sandboxRunner) smallCopyBytes(j *Job) int64 {
	if s.copies {
		return j.smallBytes / 2
	}
	return 0
}

// checkSmallCopy returns errSmallSlot if the sandbox copies an action's inputs, and the copy does not fit into the job's small slot.
func (s *sandboxRunner) checkSmallCopy(ctx context.Context, j *Job, a *action.Action) error {
	if !s.copies {
		return nil
	}
	copied, err := s.copyBytes(ctx, a)
	if err == nil && copied > s.smallCopyBytes(j) {
		return errSmallSlot
	}
	return err
}
