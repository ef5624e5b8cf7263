package diskbudget

import (
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/internal/base/retry"
	"gavel/internal/display/words"
)

// Logs are the logs of builds in a store's directory.
type Logs interface {
	// Each calls visit for every log, with its size and its last write.
	Each(ctx context.Context, visit func(bytes int64, written time.Time)) error
	// RemoveBefore removes the logs that were last written before a time, and returns their number.
	RemoveBefore(ctx context.Context, before time.Time) (int, error)
}

func (b *Budget) share(percent int64) int64 { return b.config.Bytes * percent / 100 }

// logCost returns the disk space that a log of the given size uses in all sharers' stores together.
func (b *Budget) logCost(bytes int64) int64 {
	return (bytes + blockBytes - 1) / blockBytes * blockBytes * int64(b.config.Sharers)
}

// LogBytes returns the maximum size of one build's log, or 0 if the store has no budget.
func (b *Budget) LogBytes() int64 {
	if b.config.Bytes == 0 {
		return 0
	}
	return max(logLeastBytes, b.config.Bytes/logParts/int64(b.config.Sharers))
}

// AdmitLog admits and counts the growth of a log from one size to another. It never waits. After RESOURCE_EXHAUSTED the
// writer should retry. After FAILED_PRECONDITION it should drop the rest of the log.
func (b *Budget) AdmitLog(from, to int64) error {
	if from == 0 && b.disk().outOfInodes() {
		retry.Wake(b.wake)
		return status.Error(codes.ResourceExhausted, "the farm's disk has no free inode for the log yet")
	}
	bytes, percent := b.logCost(to)-b.logCost(from), int64(100)
	if b.config.Bytes == 0 || bytes == 0 {
		return nil
	}
	if to <= tinyBytes {
		percent = maxPercent
	}
	forever := b.config.KeepsLogs()
	b.mu.Lock()
	defer b.mu.Unlock()
	crowded := b.logs.bytes+bytes > b.share(maxLogsPercent)
	if !crowded && b.bytesOver(percent, bytes) <= 0 {
		b.logs.add(bytes)
		return nil
	}
	b.refusals++
	if crowded && forever {
		return status.Errorf(codes.FailedPrecondition, "logs take half of the store's %s and are kept for ever, so the rest of this one is dropped", words.Size(b.config.Bytes))
	}
	b.logWaits = b.logWaits || crowded
	retry.Wake(b.wake)
	return status.Error(codes.ResourceExhausted, "the farm's store has no room for more of the log yet")
}

// evictableLogBytes returns the bytes of logs that would be removed if space were needed. The caller must hold mu.
func (b *Budget) evictableLogBytes() int64 {
	if b.config.Bytes == 0 || b.config.KeepsLogs() {
		return 0
	}
	return max(0, b.logs.bytes-b.share(logsPercent))
}

// trimLogs removes the oldest logs until logs use at most logsPercent of the budget. It acts only if the store needs
// space or a log was refused. It skips the work if the excess is too small to be worth listing the logs.
func (e *Evictor) trimLogs(ctx context.Context, pressed bool) (removed int64, err error) {
	b := e.Budget
	b.mu.Lock()
	due := (pressed || b.logWaits) && b.evictableLogBytes() > b.share(logsPercent)/changeParts
	b.logWaits = false
	b.mu.Unlock()
	if !due {
		return 0, nil
	}
	all := newAges()
	if err := e.Logs.Each(ctx, func(bytes int64, written time.Time) { all.add(written, b.logCost(bytes)) }); err != nil {
		return 0, err
	}
	return e.cutLogs(ctx, all, b.share(logsPercent))
}

// trimLogsForInodes removes the oldest logs if the disk is short of inodes, until logs use at most logsPercent of its
// inodes. Each log uses one inode.
func (e *Evictor) trimLogsForInodes(ctx context.Context) (removed int64, err error) {
	b := e.Budget
	d := b.disk()
	if b.config.Bytes == 0 || b.config.KeepsLogs() || d.inodeExcess(3) == 0 {
		return 0, nil
	}
	all := newAges()
	if err := e.Logs.Each(ctx, func(_ int64, written time.Time) { all.add(written, 1) }); err != nil {
		return 0, err
	}
	return e.cutLogs(ctx, all, d.inodes.Total/100*logsPercent)
}

// cutLogs removes the oldest logs until the remaining logs fit into the space `room`, but spares recently written logs
// (see logLease). The histogram `all` describes the logs in the same unit as `room`, either bytes or inodes.
func (e *Evictor) cutLogs(ctx context.Context, all *ageHistogram, room int64) (removed int64, err error) {
	b := e.Budget
	var n int
	age, _ := all.cutoff(room)
	if all.total > room {
		before := all.now.Add(time.Nanosecond - max(age, min(b.config.Lease(), logLease)))
		if n, err = e.Logs.RemoveBefore(ctx, before); n > 0 {
			e.logHorizon.Store(max(e.logHorizon.Load(), before.UnixMilli()))
		}
	}
	return int64(n), errors.Join(err, b.remeasure(ctx, &b.logs))
}

// ChooseLogs returns a filter for the build logs that are worth copying from another coordinator, or nil if none are.
// The function `lacking` enumerates the logs that this store does not have. The filter rejects a log that is so old
// that this store has removed it for space, or would remove it next.
func (e *Evictor) ChooseLogs(ctx context.Context, lacking func(visit func(bytes int64, written time.Time))) func(bytes int64, written time.Time) bool {
	b, all := e.Budget, newAges()
	b.mu.Lock()
	held, room := b.logs.bytes, min(b.share(maxLogsPercent)-b.logs.bytes, -b.bytesOver(100, 0)+b.evictable)
	b.mu.Unlock()
	if e.logHorizon.Load() == 0 && held > b.share(logsPercent)/2 && !b.config.KeepsLogs() { // it may have trimmed before its start
		oldest := all.now
		if e.Logs.Each(ctx, func(_ int64, written time.Time) {
			oldest = slices.MinFunc([]time.Time{oldest, written}, time.Time.Compare)
		}) == nil {
			e.logHorizon.CompareAndSwap(0, oldest.UnixMilli())
		}
	}
	horizon := time.UnixMilli(e.logHorizon.Load())
	lacking(func(bytes int64, written time.Time) {
		if written.After(horizon) {
			all.add(written, b.logCost(bytes))
		}
	})
	fits := all.newest(room)
	if fits == nil {
		return nil
	}
	return func(bytes int64, written time.Time) bool {
		return written.After(horizon) && fits(written, b.logCost(bytes))
	}
}
