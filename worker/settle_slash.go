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

// slashRecord survives a restart, so that a worker drains once for each slash, also for one that came while it was stopped.
type slashRecord struct {
	Index uint64 // slashes up to this entry are handled
	// Stopped says that the owner has not let the worker go on since its last slash.
	Stopped bool
	// DrainedAt is an entry after which the farm had the worker as draining, or 0 if the worker has not seen one yet.
	DrainedAt uint64
}

// Code is the canonical encoding.
func (r *slashRecord) Code(c *wire.Coder) {
	c.U64(&r.Index)
	c.Bool(&r.Stopped)
	c.U64(&r.DrainedAt)
}

// slashStop holds the record. Only follow writes it.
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

// stoppedFor returns errSlashed if the worker gives an assignment up. It still does a recheck, which can only clear it.
func (w *workshop) stoppedFor(l assignment) error {
	if w.slash.now().Stopped && !l.again {
		return errSlashed
	}
	return nil
}

// mustDrain reports whether the farm has yet to hear that the worker drains.
func (r slashRecord) mustDrain() bool { return r.Stopped && r.DrainedAt == 0 }

// hearSlashes must see every message of a stream, as hearStanding must.
func (w *worker) hearSlashes(a *gavelv1.Assignments) {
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

// askedDrain adds the duty to tell the farm that the worker drains.
func (w *worker) askedDrain(ds []duty, a *gavelv1.Assignments) []duty {
	if !a.Registered || !w.slash.now().mustDrain() {
		return ds
	}
	return append(ds, duty{key: dutyKey{kind: dutyDrain}, run: func(ctx context.Context) error {
		platforms, _ := w.offered()
		return w.update(ctx, platforms)
	}})
}

// update sends the worker's offer, and keeps a drain. Offers go one at a time, so that an older one cannot undo the drain.
func (w *worker) update(ctx context.Context, platforms []string) error {
	w.slash.updating.Lock()
	defer w.slash.updating.Unlock()
	draining := w.latest.Load().GetDraining() || w.slash.now().Stopped
	_, err := w.cluster.Do(ctx, build.TypeUpdate, &build.Update{Platforms: platforms, MinFee: escrow.Credits(w.config.MinFee), Draining: draining})
	return err
}
