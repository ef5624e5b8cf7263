package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"syscall"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/retry"
	"gavel/internal/node/daemon"
	"gavel/internal/node/diskprobe"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// A worker has one state of health, which covers its disk, its container engine and its sandbox. Only its own probes
// and trials decide it, and never a customer's command. A sick worker takes no new work, is not ready, and tells the
// farm. It keeps the assignments that it has, and comes back by itself.

// health says whether a worker is unable to work, and why. The zero value means healthy.
type health struct {
	sickness build.Sickness
	why      error // for the worker's owner; it may name paths of this machine
}

// health returns the worker's present state. It never waits.
func (w *worker) health() health {
	if err := diskFault(&w.disk); err != nil {
		return health{build.SickDisk, err}
	}
	return w.trials.health()
}

// watchHealth updates the worker's offer and readiness when its health changes, until ctx ends.
func (w *worker) watchHealth(ctx context.Context) {
	var probing sync.WaitGroup
	defer probing.Wait()
	probing.Go(func() { w.disk.Run(ctx) })
	probing.Go(func() { w.trials.watch(ctx) })
	var freed time.Time
	for before := build.Healthy; retry.Pause(ctx, healthLookEvery); {
		w.updateOffer()
		now := w.health()
		if now.sickness == before && before != build.Healthy && time.Since(freed) >= freeDiskEvery {
			w.freeFullDisk(ctx) // the inputs and the image that filled the disk may be unused by now
			freed = time.Now()
		}
		if now.sickness == before {
			continue
		}
		w.nudge()
		if w.connected.Load() {
			w.showReady()
		}
		if now.sickness == build.Healthy {
			w.log.Info("the " + before.String() + " works again")
			w.measureRoom() // a full disk had left room for no build
		} else {
			w.log.Error("this worker takes no work", "why", now.why)
			w.freeFullDisk(ctx)
			freed = time.Now()
		}
		before = now.sickness
	}
}

// showReady sets the worker's status to ready, or to waiting if it is sick.
func (w *worker) showReady() {
	w.showing.Lock()
	defer w.showing.Unlock()
	if why := w.health().why; why != nil {
		w.progress.Set(daemon.Waiting, "it takes no work: "+why.Error())
	} else if told, _ := w.offerNumbers(); told != 0 && !w.attendance.leaving.Load() {
		w.progress.Set(daemon.Ready, takesBuilds)
	}
}

// askedHealth adds the duty to report the worker's health, if it differs from the farm's record.
func (w *worker) askedHealth(ds []duty, a *gavelv1.Assignments) []duty {
	now := w.health().sickness
	if !a.Registered || !build.Rules(a.Rules).Has(build.RuleHealth) || a.Attendance.GetSick() == now.String() {
		return ds
	}
	return append(ds, duty{key: dutyKey{dutyHealth, build.ID{byte(now)}}, run: func(ctx context.Context) error {
		if _, err := w.cluster.Do(ctx, build.TypeHealth, &build.Health{Sickness: now}); err != nil {
			return fmt.Errorf("telling the farm whether this worker can work: %w", err)
		}
		return nil
	}})
}

// A worker whose disk is full or hangs is sick. It also stops renewing its assignments, so that other workers take
// them over. A disk that is merely slow recovers before an assignment expires.

// diskFault returns why the worker cannot work with its disk, or nil.
func diskFault(p *diskprobe.Probe) error {
	if p == nil {
		return nil
	}
	return cmp.Or(p.Hung(diskHungLimit), p.Failure())
}

// diskBound wraps a Farm and sends no commands while the disk has a fault. Heartbeats use it.
type diskBound struct {
	Farm
	disk *diskprobe.Probe
}

// Do implements Farm.
func (f diskBound) Do(ctx context.Context, kind build.Type, payload wire.Record) (*gavelv1.Receipt, error) {
	if err := diskFault(f.disk); err != nil {
		return nil, err
	}
	return f.Farm.Do(ctx, kind, payload)
}

// freeFullDisk frees bytes and inodes if the worker's disk or its engine's disk is full. Images go last, because they
// take longest to fetch again.
func (w *worker) freeFullDisk(ctx context.Context) {
	full := errors.Is(w.trials.health().why, syscall.ENOSPC)
	if w.disk.Failure() != nil {
		w.emptyCaches(ctx)
		full = full || w.disk.Check() != nil
	}
	if full {
		w.images.dropUnused(ctx)
	}
}

// freeForBuild frees disk space and inodes after a build has failed for lack of space. It empties the caches, and from
// the second failure on also removes unused images. A disk that is not full can still be too full for a large build.
func (w *worker) freeForBuild(ctx context.Context, failures int) {
	w.emptyCaches(ctx)
	if failures > 1 {
		w.images.dropUnused(ctx)
	}
}

// emptyCaches removes the warm caches and empties the input cache.
func (w *worker) emptyCaches(ctx context.Context) {
	if w.caches != nil {
		if err := w.caches.Empty(); err != nil {
			w.log.Warn("the warm caches were not removed", "why", err)
		}
	}
	if w.inputs == nil {
		return
	}
	if err := w.inputs.Empty(ctx); err != nil && ctx.Err() == nil {
		w.log.Warn("the cache of inputs was not emptied", "why", err)
	}
}
