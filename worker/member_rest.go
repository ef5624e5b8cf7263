package worker

import (
	"context"
	"encoding/hex"
	"fmt"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/display/words"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// The coordinator advises a worker to rest if only its run has hit a limit: see coordinator/workerlosses. The worker
// rests by lowering its stake limit. It stores nothing, because each list of duties has both the advice and the limit.

// stakeLimit returns the limit that the farm should have on record.
func (w *worker) stakeLimit(a *gavelv1.Assignments) escrow.Credits {
	if a.GetStanding().GetRest() != nil {
		return build.RestingLimit
	}
	return escrow.Credits(w.config.MaxStake)
}

// askedRest adds the duty to begin or end a rest, if the farm's record differs from the advice.
func (w *worker) askedRest(ds []duty, a *gavelv1.Assignments) []duty {
	limit := w.stakeLimit(a)
	if !a.Registered || (limit == build.RestingLimit) == a.Standing.GetRests() {
		return ds
	}
	key := dutyKey{kind: dutyResume}
	if limit == build.RestingLimit {
		key.kind = dutyRest
	}
	return append(ds, duty{key: key, run: func(ctx context.Context) error {
		if _, err := w.cluster.Do(ctx, build.TypeLimit, &build.Limit{Most: limit}); err != nil {
			return fmt.Errorf("telling the farm whether this worker rests: %w", err)
		}
		return nil
	}})
}

// logRest tells the owner when a rest begins and ends.
func (w *worker) logRest(r *gavelv1.Rest) {
	timed := r.GetMillis() > 0 // on probation the worker rests during each build, which would fill the log
	switch {
	case timed && !w.resting:
		id := hex.EncodeToString(r.Build)
		w.log.Warn("rests, and takes no new builds in pools with prices", "why", r.Reason, "for", words.LastingMillis(r.Millis),
			"until", time.UnixMilli(r.UntilWallMillis).UTC().Format(time.RFC3339), "build", id, "see", w.command("status", fmt.Sprintf("%.12s", id)),
			"advice", "the machine may be too slow, too small or too busy: give it fewer slots or more memory, and stop other programs")
	case !timed && w.resting:
		w.log.Info("its rest is over")
	}
	w.resting = timed
}
