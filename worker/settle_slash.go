package worker

import (
	"context"
	"encoding/hex"
	"fmt"
	"sync"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// A slash shows that this machine repeats a result which others do not get. The next build would most likely cost the
// same. So the worker drains itself, and gives up what it has not committed to: that costs a fee each, and no slash.

var errSlashed = fmt.Errorf("%w: this worker was slashed, and commits to no result until its owner lets it go on", errUnfit)

// slashRecord records which slashes (penalties that take the stake) the worker has reacted to. It survives a restart,
// so that the worker drains once for each slash, even for one that happened while it was stopped.
type slashRecord struct {
	Index uint64 // slashes up to this entry are handled
	// Stopped says that the worker has stopped taking builds because it lost stake for a forgery (a slash). It stays true
	// until the worker's owner lets the worker continue.
	Stopped bool
	// DrainedAt is the index of a log entry at which the farm listed the worker as draining. It is 0 until the worker has
	// seen that.
	DrainedAt uint64
}

// Code encodes or decodes the record in its canonical form.
func (r *slashRecord) Code(c *wire.Coder) {
	c.U64(&r.Index)
	c.Bool(&r.Stopped)
	c.U64(&r.DrainedAt)
}

// slashStop holds, behind a mutex, the record of whether the worker has stopped after losing stake for a forgery (a
// slash). Only worker.follow writes the record.
type slashStop struct {
	updating sync.Mutex // held while an offer is sent

	mu     sync.Mutex
	key    build.ID // of record; it differs for each farm, account and recovery
	record slashRecord
}

func (s *slashStop) now() slashRecord {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.record
}

// stoppedFor returns errSlashed if the worker must give up an assignment, because it has stopped after losing stake for
// a forgery. It returns nil for a request to repeat an earlier build after a disagreement, because that repetition can
// only clear the worker.
func (w *executor) stoppedFor(l assignment) error {
	if w.slash.now().Stopped && !l.again {
		return errSlashed
	}
	return nil
}

// mustDrain reports whether the worker must still tell the farm that it takes no new builds. That is so if it has
// stopped after losing stake for a forgery (a slash), and the farm has not recorded the stop yet.
func (r slashRecord) mustDrain() bool { return r.Stopped && r.DrainedAt == 0 }

// handleSlashes stops the worker from taking builds after a new slash, the loss of stake that punishes a forgery. It
// lets the worker continue once its owner has run `gavel worker drain --undo`. It does nothing if
// Config.DrainAfterSlash is false. Call it for every message from the farm, because each message lists only the losses
// since the previous one.
func (w *worker) handleSlashes(a *gavelv1.Assignments) {
	s := a.Standing
	if s == nil || !*w.config.DrainAfterSlash {
		return
	}
	key, r := wire.NewHasher("slash").Fixed(w.owedKey()).Var(s.Recovery).Sum(), w.slash.now()
	known, starts := true, key != w.slash.key
	if starts {
		if known, _ = w.records.Get(bucketStanding, key, &r); !known { // the owner may have dealt with older slashes long ago
			r = slashRecord{Index: s.Index}
		}
	}
	before := r
	for _, l := range s.Losses {
		if l.Kind == "slash" && l.Index > r.Index {
			r = slashRecord{Index: l.Index, Stopped: true}
			id := hex.EncodeToString(l.Build)
			w.log.Error("drains itself after a slash, so that it loses no more", "build", id, "requester", l.Requester, "credits", escrow.Credits(l.Amount),
				"see", w.command("diff", fmt.Sprintf("%.12s", id)), "go_on_with", w.command("worker", "drain", w.config.Name, "--undo"))
		}
	}
	switch {
	case r.mustDrain() && s.Index >= r.Index && a.Draining:
		r.DrainedAt = s.Index
	case r.DrainedAt > 0 && s.Index > r.DrainedAt && !a.Draining:
		r.Stopped, r.DrainedAt = false, 0
		w.log.Info("its owner has let it go on after the slash")
	}
	if starts && r.Stopped && r.Index == before.Index {
		w.log.Warn("it is still drained after a slash", "go_on_with", w.command("worker", "drain", w.config.Name, "--undo"))
	}
	if !known || r != before {
		if err := w.records.Put(bucketStanding, key, &r); err != nil {
			w.log.Warn("a restart may drain the worker again for its last slash", "why", err)
		}
	}
	w.slash.mu.Lock()
	w.slash.key, w.slash.record = key, r
	w.slash.mu.Unlock()
}

// askedDrain appends to ds the task of telling the farm that the worker takes no new builds. The task is needed if the
// worker has stopped after losing stake for a forgery, and the farm does not know that yet.
func (w *worker) askedDrain(ds []duty, a *gavelv1.Assignments) []duty {
	if !a.Registered || !w.slash.now().mustDrain() {
		return ds
	}
	return append(ds, duty{key: dutyKey{kind: dutyDrain}, run: func(ctx context.Context) error {
		platforms, _ := w.offered()
		return w.update(ctx, platforms)
	}})
}

// update sends the worker's platform offer to the farm, and preserves the draining state. Offers are sent one at a
// time, so that an older offer cannot undo a drain.
func (w *worker) update(ctx context.Context, platforms []string) error {
	w.slash.updating.Lock()
	defer w.slash.updating.Unlock()
	draining := w.latest.Load().GetDraining() || w.slash.now().Stopped
	_, err := w.cluster.Do(ctx, build.TypeUpdate, &build.Update{Platforms: platforms, MinFee: escrow.Credits(w.config.MinFee), Draining: draining})
	return err
}
