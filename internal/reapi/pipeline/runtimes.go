package pipeline

import (
	"context"
	"slices"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/retry"
	"gavel/internal/reapi/batch"
	"gavel/raftfsm/build"
)

// A rate pool stops an action that runs far longer than declared, and a shift stops a long row. Both then run again. So a
// pipeline starts from the run times that earlier pipelines of its team have left with the coordinators.

const (
	// MaxReportedTimes is the most run times in one report.
	MaxReportedTimes = 4096
	// runTimesTimeout limits two waits for the farm's record of run times. The first build waits that long for the times
	// that earlier processes have measured. A pipeline that stops waits that long to report its own last times.
	runTimesTimeout = 5 * time.Second
	// reportTimesEvery is the shortest time between two reports of newly measured run times to the farm.
	reportTimesEvery = time.Second
)

// RunTimes keeps the run times of actions for later pipelines. A pipeline also works if every call fails.
type RunTimes interface {
	// Recall returns the run times that were reported earlier. If two entries have the same id, the later one counts.
	Recall(context.Context) ([]*gavelv1.RunTime, error)
	// Report stores the given run times, replacing earlier ones for the same actions. One call takes at most
	// MaxReportedTimes entries.
	Report(context.Context, []*gavelv1.RunTime) error
}

// shareRunTimes exchanges the run times of actions with other processes, through the given store. It first fetches the
// times that earlier processes have measured. It then reports newly measured times until the pipeline stops.
func (b *batcher) shareRunTimes(store RunTimes) {
	b.recallRunTimes(store)
	close(b.recalled)
	for running := true; running; {
		select {
		case <-b.measured:
		case <-b.tasks.ctx.Done(): // a CI job stops its proxy right after the last action
			running = false
		}
		b.reportRunTimes(store)
		retry.Pause(b.tasks.ctx, reportTimesEvery)
	}
}

func (b *batcher) recallRunTimes(store RunTimes) {
	ctx, cancel := context.WithTimeout(b.tasks.ctx, runTimesTimeout)
	defer cancel()
	list, err := store.Recall(ctx)
	if err != nil {
		b.log.Debug("the run times of earlier actions are not known", "why", err)
		return
	}
	earlier := make(map[batch.TimesID]batch.Times, len(list))
	for _, t := range list {
		if len(t.Id) == len(batch.TimesID{}) {
			earlier[batch.TimesID(t.Id)] = decodeTimes(t)
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.history.Start(earlier)
}

func (b *batcher) reportRunTimes(store RunTimes) {
	b.mu.Lock()
	changes := b.history.Changes()
	b.mu.Unlock()
	var list []*gavelv1.RunTime
	for id, t := range changes {
		list = append(list, encodeTimes(id, t))
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(b.tasks.ctx), runTimesTimeout)
	defer cancel()
	for part := range slices.Chunk(list, MaxReportedTimes) {
		if err := store.Report(ctx, part); err != nil {
			b.log.Debug("the run times of actions could not be reported to the farm", "why", err)
			return
		}
	}
}

func encodeTimes(id batch.TimesID, t batch.Times) *gavelv1.RunTime {
	out := &gavelv1.RunTime{
		Id: id[:], MeanMicros: t.Mean.Microseconds(), SpreadMicros: t.Spread.Microseconds(), Runs: uint32(t.Runs),
		WorstMicros: t.Takes.Microseconds(), InShiftMicros: t.Adds.Microseconds(),
	}
	if !t.AloneUntil.IsZero() {
		out.AloneUntilWallMillis = t.AloneUntil.UnixMilli()
	}
	return out
}

// decodeTimes converts an action's run times from their protocol message. It limits each time to the range from 0 to
// the longest timeout of a build. The times are not trusted, because any member of the team may have reported them.
func decodeTimes(t *gavelv1.RunTime) batch.Times {
	duration := func(micros int64) time.Duration {
		return time.Duration(min(max(micros, 0), 1000*build.MaxTimeoutMillis)) * time.Microsecond
	}
	out := batch.Times{
		Estimate: batch.Estimate{Adds: duration(t.InShiftMicros), Takes: duration(t.WorstMicros)},
		Mean:     duration(t.MeanMicros), Spread: duration(t.SpreadMicros), Runs: int(t.Runs),
	}
	if t.AloneUntilWallMillis > 0 {
		out.AloneUntil = time.UnixMilli(t.AloneUntilWallMillis)
	}
	return out
}
