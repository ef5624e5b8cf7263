package coordinator

import (
	"cmp"
	"context"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"gavel/cas/disk"
	"gavel/coordinator/logpublisher"
	"gavel/internal/base/retry"
	"gavel/internal/node/diskbudget"
	"gavel/internal/node/monitoring"
	"gavel/verify/tlog"
)

// Measuring a store means listing all its files, which takes minutes for a large store. The pause
// after a measurement is measurePauseFactor times as long as the measurement. So the node spends at
// most 1% of its time measuring.
const (
	measureEvery       = time.Minute
	measurePauseFactor = 100
)

// shownHolders limits how many accounts get a series in the metric gavel_store_held_bytes.
const shownHolders = 5

// sized is a store that can measure itself.
type sized interface {
	Size(ctx context.Context) (bytes int64, err error)
}

// sizedDir is a directory with all files below it.
type sizedDir string

// Size implements sized.
func (d sizedDir) Size(ctx context.Context) (bytes int64, err error) {
	err = disk.Walk(ctx, string(d)+"/", func(_ string, info fs.FileInfo) error { // the trailing slash makes Walk follow a symlink to the store
		bytes += info.Size()
		return nil
	})
	return bytes, err
}

// watchStoreSize measures the store in the background. The metric omits a directory or bucket that
// cannot be measured.
func (n *node) watchStoreSize(r *monitoring.Registry) {
	places := map[string]sized{"directory": sizedDir(n.stores.dir)}
	if bucket, ok := n.stores.swept.(sized); ok {
		places["bucket"] = bucket
	}
	var sizes sync.Map // place name to size in bytes (int64)
	for name, place := range places {
		n.startLoop(func(ctx context.Context) {
			for pause := time.Duration(0); ctx.Err() == nil; retry.Pause(ctx, pause) {
				began := time.Now()
				if bytes, err := place.Size(ctx); err == nil {
					sizes.Store(name, bytes)
					pause = max(measureEvery, measurePauseFactor*time.Since(began))
				} else {
					sizes.Delete(name)
					pause = measureEvery
					n.log.Debug("the store was not measured", "place", name, "why", err)
				}
			}
		})
	}
	r.Gauge("gavel_store_bytes", "Size of the store's directory, and of the blobs in its bucket, when they were last measured.", []string{"place"}, func(set monitoring.Set) {
		for name, bytes := range sizes.Range {
			set(float64(bytes.(int64)), name.(string))
		}
	})
}

// watchBudget adds the metrics of the store's budget.
func (n *node) watchBudget(r *monitoring.Registry) {
	b, e := n.stores.budget, n.stores.evictor
	if size := b.Config().Bytes; size > 0 {
		r.Gauge("gavel_store_budget_bytes", "Size that the store's directory may take.", nil, func(set monitoring.Set) { set(float64(size)) })
		r.Gauge("gavel_store_used_bytes", "What counts against the store's budget.", nil, func(set monitoring.Set) { set(float64(b.Used())) })
		r.Gauge("gavel_store_staying_bytes", "What counts against the store's budget and cannot be evicted.", nil, func(set monitoring.Set) { set(float64(b.Staying())) })
	}
	r.Gauge("gavel_store_held_bytes", "What the largest accounts hold of the store, while room is short.", []string{"account"}, func(set monitoring.Set) {
		held, names := b.Held(), n.holders()
		largest := slices.SortedFunc(maps.Keys(held), func(x, y diskbudget.Holder) int { return cmp.Compare(held[y], held[x]) })
		for _, h := range largest[:min(len(largest), shownHolders)] {
			set(float64(held[h]), names[h])
		}
	})
	r.Total("gavel_store_evicted_blobs_total", "Blobs that were evicted from the store.", nil, func(set monitoring.Set) { set(float64(e.Evicted().Blobs)) })
	r.Total("gavel_store_evicted_bytes_total", "Size of the blobs that were evicted from the store.", nil, func(set monitoring.Set) { set(float64(e.Evicted().Bytes)) })
	r.Total("gavel_store_refused_writes_total", "Writes for which the store's budget or its disk had no room.", nil, func(set monitoring.Set) { set(float64(b.Refusals())) })
	r.Gauge("gavel_store_reserve_bytes", "Room that is held back for a full disk.", nil, func(set monitoring.Set) { set(float64(n.config.reserved())) })
}

// watchCheckpoint adds the metrics of the transparency log.
func (n *node) watchCheckpoint(r *monitoring.Registry) {
	file, began := filepath.Join(logpublisher.LogDir(n.config.Dir), tlog.CheckpointPath), time.Now()
	r.Gauge("gavel_checkpoint_age_seconds", "Time since this coordinator published a checkpoint of the log, or since its start if it has none.", nil, func(set monitoring.Set) {
		since := began
		if info, err := os.Stat(file); err == nil {
			since = info.ModTime()
		}
		set(max(0, time.Since(since).Seconds()))
	})
	r.Gauge("gavel_unsigned_leaves", "Leaves of this coordinator's log that no checkpoint covers yet.", nil, func(set monitoring.Set) {
		set(float64(n.evidence.Unsigned()))
	})
}
