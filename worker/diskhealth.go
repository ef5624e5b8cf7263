package worker

import (
	"cmp"
	"context"
	"sync"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/daemon"
	"gavel/internal/base/retry"
	"gavel/internal/node/diskprobe"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// A worker with a full disk offers no platform, so it gets no new work. If the disk is full or hangs,
// the worker also stops renewing its assignments, so that other workers take them over. A disk that is
// merely slow recovers before an assignment expires.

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

// watchDisk updates the worker's offer and readiness when the disk's health
// changes, until ctx ends.
func (w *worker) watchDisk(ctx context.Context) {
	var probing sync.WaitGroup
	defer probing.Wait()
	probing.Go(func() { w.disk.Run(ctx) })
	for faulty, full := false, false; retry.Pause(ctx, diskLookEvery); {
		if now := w.disk.Failure() != nil; now != full && w.readRoots(ctx) == nil {
			full = now
		}
		fault := diskFault(&w.disk)
		if faulty == (fault != nil) {
			continue
		}
		if w.connected.Load() {
			w.showReady()
		}
		if faulty = !faulty; faulty {
			w.log.Error("this worker takes no work", "why", fault)
			w.freeRoom(ctx)
		} else {
			w.log.Info("the disk works again")
		}
	}
}

// freeRoom frees space if the disk is full: it removes the warm caches and empties the input cache.
func (w *worker) freeRoom(ctx context.Context) {
	if w.disk.Failure() == nil {
		return
	}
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

// showReady sets the worker's status to ready, or to waiting if the disk has a fault.
func (w *worker) showReady() {
	if fault := diskFault(&w.disk); fault != nil {
		w.progress.Set(daemon.Waiting, "it takes no work: "+fault.Error())
	} else if told, _ := w.hasTold(); told != 0 && !w.attendance.leaving.Load() {
		w.progress.Set(daemon.Ready, takesBuilds)
	}
}
