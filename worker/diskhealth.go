package worker

import (
	"cmp"
	"context"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/node/diskprobe"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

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
