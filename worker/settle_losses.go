package worker

import (
	"context"
	"encoding/hex"
	"fmt"
	"time"

	"github.com/kballard/go-shellquote"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// lossRecord records which losses of stake the worker has already logged. It survives a restart, so that each loss is
// logged once.
type lossRecord struct {
	Index uint64         // losses up to this entry are logged
	Stake escrow.Credits // after that entry
	// Lacks is the part of the stake that was lost to fines and has not been refilled. It is reset to 0 when the owner
	// withdraws stake, or when the worker loses stake for a forgery.
	Lacks escrow.Credits
	// Slashed says that the worker has lost stake for a forgery (a slash), and that its owner has added no stake since.
	// Until the owner does, the worker does not make up for fines from its earnings, so the field Lacks stays 0.
	Slashed     bool
	SuspendedBy build.ID
}

// Code encodes or decodes the record in its canonical form.
func (r *lossRecord) Code(c *wire.Coder) {
	c.U64(&r.Index)
	c.I64((*int64)(&r.Stake))
	c.I64((*int64)(&r.Lacks))
	c.Bool(&r.Slashed)
	c.Bytes32(&r.SuspendedBy)
}

// stakeState is the worker's view of its stake. Only worker.follow writes it.
type stakeState struct {
	key         build.ID // of record; it differs for each farm, account and recovery
	record      lossRecord
	understaked bool
	priced      bool           // the worker's pool has prices
	refill      escrow.Credits // what the worker may add to its stake now
}

// updateStake handles the farm's report on the worker's stake. It logs each new loss, and computes how much of the
// worker's earnings to put back into the stake. Call it for every message from the farm, because each lists only the
// losses since the previous one. If the worker crashes after logging a loss but before recording that on disk, it logs
// the loss again.
func (w *worker) updateStake(s *gavelv1.Standing, draining bool) {
	if s == nil {
		return
	}
	now, stake := w.stakeState, escrow.Credits(s.Stake)
	r, first := &now.record, false
	if key := wire.NewHasher("standing").Fixed(w.owedKey()).Var(s.Recovery).Sum(); key != now.key {
		now.key, *r = key, lossRecord{}
		found, _ := w.records.Get(bucketStanding, key, r) // an unreadable record costs some repeated lines
		first = !found
	}
	if s.Index < r.Index { // the coordinator lags
		return
	}
	before := *r
	w.logLosses(r, s, first)
	w.logSuspension(r, s.SuspendedBy)
	if first || *r != before {
		r.Index = s.Index
		if err := w.records.Put(bucketStanding, now.key, r); err != nil {
			w.log.Warn("a restart will log the last losses again", "why", err)
		}
	}
	needed := escrow.Credits(s.StakeNeeded)
	if needed > 0 && !now.priced {
		now.priced = true
		if warning := w.config.MemoryWarning(); warning != "" {
			w.log.Warn(warning)
		}
	}
	if short := needed > 0 && stake < needed && !draining; short != now.understaked {
		now.understaked = short
		if short {
			w.log.Warn("its stake is too small, so it gets no builds of a minute or more", "stake", stake, "needed", needed,
				"add_with", w.command("worker", "stake", w.config.Name, "CREDITS"))
		} else if !draining {
			w.log.Info("its stake is large enough for builds", "stake", stake)
		}
	}
	now.refill = min(r.Lacks, escrow.Credits(s.Earnings))
	if draining || s.Withdrawing || !*w.config.RefillStake { // a refill would take the owner's withdrawal back
		now.refill = 0
	}
	w.mu.Lock()
	w.stakeState = now
	w.mu.Unlock()
}

// logLosses logs the losses of stake in the farm's report s that r does not cover yet. It then updates r with the
// current stake, and with the amount that the worker should refill.
func (w *worker) logLosses(r *lossRecord, s *gavelv1.Standing, first bool) {
	expected, slashed := r.Stake, false
	for _, l := range s.Losses {
		if l.Index <= r.Index {
			continue
		}
		amount := escrow.Credits(l.Amount)
		fields := []any{"credits", amount, "kind", l.Kind, "why", l.Reason}
		id := hex.EncodeToString(l.Build)
		if l.Differs {
			fields = append(fields, "build", id, "see", w.command("diff", fmt.Sprintf("%.12s", id)))
		} else if id != "" {
			fields = append(fields, "build", id, "see", w.command("status", fmt.Sprintf("%.12s", id)))
		}
		if l.Owed {
			fields = append(fields, "debt", "its next free stake pays it")
		}
		w.log.Warn("lost stake", append(fields, "at", time.UnixMilli(l.WallMillis).UTC().Format(time.RFC3339))...)
		expected, r.Lacks, slashed = expected-amount, r.Lacks+amount, slashed || l.Kind == "slash"
	}
	r.Stake = escrow.Credits(s.Stake)
	switch more := r.Stake - expected; {
	case first: // the owner may have made up for old fines long ago
		r.Lacks = 0
	case more > 0:
		w.duties.retryWaitingNow() // asks and bids may wait for stake
		w.log.Info("its stake has risen, from its earnings or by its owner", "credits", more, "stake", r.Stake)
		r.Lacks, r.Slashed = max(0, r.Lacks-more), false
	case more < 0 && s.Withdrawing:
		r.Lacks = 0
		w.log.Info("its owner has withdrawn stake", "credits", -more, "stake", r.Stake)
	case more < 0:
		r.Lacks = 0
		w.log.Warn("this worker's stake is lower, because of a withdrawal or a loss that this coordinator has no record of", "credits", -more, "see", w.command("statement"))
	}
	if r.Slashed = r.Slashed || slashed; r.Slashed {
		r.Lacks = 0
	}
}

func (w *worker) logSuspension(r *lossRecord, raw []byte) {
	var by build.ID
	copy(by[:], raw)
	if by == r.SuspendedBy {
		return
	}
	r.SuspendedBy = by
	if by == (build.ID{}) {
		w.log.Info("no longer suspended")
		return
	}
	w.log.Warn("suspended", "why", "its results differed from those of the other workers, so private pools give it no new builds", "build", full(by),
		"see", w.command("diff", full(by)[:12]), "admin_ends_it_with", "gavel worker reinstate "+w.config.Name)
}

// command formats a gavel command line that a log message suggests to the worker's owner.
func (w *worker) command(words ...string) string {
	return "gavel " + shellquote.Join(append(words, "--farm", w.config.Dir)...)
}

// askedRefill appends to ds the task of putting earnings back into the worker's stake, if a refill is due. The farm
// applies each refill only once, even if the worker restarts or a coordinator lags. That works because the request id
// is derived from the worker's record of losses, which changes only when the stake does.
func (w *worker) askedRefill(ds []duty) []duty {
	w.mu.Lock()
	s := w.stakeState
	w.mu.Unlock()
	if s.refill <= 0 {
		return ds
	}
	id := wire.NewHasher("refill").Fixed(s.key).U64(s.record.Index).Sum()
	return append(ds, duty{key: dutyKey{dutyStake, id}, once: true, run: func(ctx context.Context) error {
		if err := w.sendIdempotent(ctx, [16]byte(id[:16]), build.TypeStake, &build.Stake{Amount: s.refill}); err != nil {
			return fmt.Errorf("refilling the stake with %s credits: %w", s.refill, err)
		}
		return nil
	}})
}
