package audit

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"gavel/internal/proof/monthstate"
	"gavel/raftfsm"
	"gavel/raftfsm/wire"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

// Period limits an audit to the entries of one month, and a few entries around that month. The audit begins at a snapshot of the
// farm state, whose hash must be in the log. It checks no leaf before the snapshot, and does not recompute the balances in its own ledger.
type Period struct {
	Month time.Time // the start of the month, in UTC
	// States holds the monthly snapshots that a coordinator has saved, and may be nil. If no snapshot is usable, the audit begins
	// at the state in Options.Resume, or else at the genesis. The audit never writes to Options.Resume.
	States tlog.Source
	// Begin is called before Options.Observe, with the starting state and its epoch, or with two nils for the genesis.
	// It may be called several times. Each call means that the audit starts again from that point.
	Begin func(*raftfsm.State, *logleaves.Epoch)
}

// Start says where the replay of a Period began.
type Start struct {
	Source string    `json:"source"`
	Leaves uint64    `json:"skipped_leaves"`
	Time   time.Time `json:"time,omitzero"`
}

// The values of Start.Source.
const (
	FromGenesis = "genesis"
	FromFarm    = "checkpoint" // a state that a coordinator saved, verified against the log's checkpoint
	FromAudit   = "audit"      // the state that the user's last audit saved
)

// maxMonthsBack limits how many months are searched for a saved state. A farm saves no state in a month without entries.
const maxMonthsBack = 36

type periodMemory struct {
	noMemory
	whole bool // audit the whole log
}

// runPeriod implements Run if Options.Period is set. If the month's audit fails, it audits the whole log to locate the
// fault.
func runPeriod(ctx context.Context, src tlog.Source, o Options) (*Report, error) {
	o.List = nil
	a, err := run(ctx, src, o, periodMemory{})
	if err == nil && a.report.noViolation() || err != nil && !errors.Is(err, ErrUnusable) {
		return reportOf(a, err)
	}
	r, err := reportOf(run(ctx, src, o, periodMemory{whole: true}))
	if err == nil && r.noViolation() {
		r.warn("auditing only that month failed, so the log was audited from its beginning")
	}
	return r, err
}

func (m periodMemory) start(ctx context.Context, a *auditor, marks []uint64) (err error) {
	p := a.o.Period
	a.report.Start = &Start{Source: FromGenesis}
	p.Begin(nil, nil)
	if m.whole {
		a.startAtZero(marks)
		return nil
	}
	s := &span{to: a.checkpoint.Size, untilMillis: p.Month.AddDate(0, 1, 0).UnixMilli()}
	a.leaves = &leafReader{span: s}
	if s.tiles, err = tlog.NewReader(ctx, a.src, a.checkpoint); err == nil {
		a.leaves.skipped, err = a.rootsBefore(ctx, a.checkpoint.Size+1, marks)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrUnusable, err)
	}
	if last := a.savedIn(ctx, p.Month); last != nil {
		s.notBefore = last.Epoch
	}
	jumped := false // a clock jumped: a snapshot of an earlier month has entries dated in or after the audited month
	for back := 1; back <= maxMonthsBack && p.Month.AddDate(0, 1-back, 0).UnixMilli() > a.genesis.CreatedWallMillis; back++ {
		saved := a.savedIn(ctx, p.Month.AddDate(0, -back, 0))
		if saved != nil && saved.LatestMillis >= p.Month.UnixMilli() {
			jumped = true
		} else if saved != nil && a.beginAt(ctx, FromFarm, saved.Epoch, saved.Snapshot) {
			return nil
		}
	}
	if a.o.Resume != nil && !jumped {
		raw, _ := a.o.Resume.Load() // the error is ignored here, because gavel audit reports an unusable state
		if r, err := readResume(raw); err == nil && r.Cluster == a.cluster && r.Leaves > 0 {
			a.beginAt(ctx, FromAudit, r.Epochs, r.Snapshot)
		}
	}
	return nil
}

// savedIn returns the state that the farm saved in a month, or nil. The state is not verified.
func (a *auditor) savedIn(ctx context.Context, month time.Time) *monthstate.State {
	if a.o.Period.States == nil {
		return nil
	}
	var s monthstate.State
	raw, err := a.o.Period.States.Read(ctx, monthstate.Path(month), monthstate.MaxBytes)
	if err == nil {
		err = wire.Decode(raw, &s)
	}
	if err == nil {
		return &s
	}
	if !errors.Is(err, fs.ErrNotExist) {
		a.report.warn("the farm's saved state %s cannot be read, so the audit replays more of the log: %v", monthstate.Path(month), err)
	}
	return nil
}

// beginAt starts the audit from a snapshot, and reports whether it could. The snapshot must match the leaf of an epoch before the month.
func (a *auditor) beginAt(ctx context.Context, source string, epoch uint64, snapshot []byte) bool {
	var replay *raftfsm.Replay
	index, e, err := a.leaves.span.find(ctx, epoch)
	if err == nil && e.WallMillis >= a.o.Period.Month.UnixMilli() {
		return false
	}
	if err == nil {
		replay, err = replayFromSnapshot(a.genesis, snapshot, e)
	}
	if err != nil {
		a.report.warn("the audit cannot start from the saved state of epoch %d: %v", epoch, err)
		return false
	}
	a.leaves.span.from = index + 1
	a.loadEventsFromStatus(index + 1)
	a.takeOver(&resumeState{Leaves: index + 1, Epochs: epoch, Index: e.Last, Keys: a.clusterKeys, Events: a.events, Ledger: *a.ledger}, replay, a.leaves)
	a.ledgerSpoiled = true
	a.report.Start = &Start{source, index + 1, time.UnixMilli(e.WallMillis).UTC().Truncate(time.Second)}
	a.o.Period.Begin(replay.State(), e)
	return true
}

// replayFromSnapshot returns a replay that starts from a snapshot. It fails unless the snapshot has the hashes that epoch e's leaf records.
func replayFromSnapshot(g *raftfsm.Genesis, snapshot []byte, e *logleaves.Epoch) (r *raftfsm.Replay, err error) {
	defer func() {
		if p := recover(); p != nil { // a forged snapshot may make the state machine panic
			err = fmt.Errorf("it is not a valid state: %v", p)
		}
	}()
	if r, err = raftfsm.ResumeReplay(g, snapshot); err != nil {
		return nil, err
	}
	if r.Hash() != raftfsm.ID(e.State) || r.Chain() != raftfsm.ID(e.Chain) || r.State().Index() != e.Last {
		return nil, errors.New("it is not the state that the epoch's leaf describes")
	}
	return r, nil
}

// saveProgress saves nothing, because the audit of a period cannot be resumed. It only acts after the period's last
// leaf, when it loads the later changes of keys and coordinators. The audit needs those changes to know who must have
// signed the log's checkpoint.
func (m periodMemory) saveProgress(_ context.Context, a *auditor, s *segment) error {
	if !m.whole && s != nil && s.end()+1 == a.leaves.span.to && a.leaves.span.to < a.checkpoint.Size {
		a.loadEventsFromStatus(a.checkpoint.Size)
	}
	return nil
}

// loadEventsFromStatus fills a.events and a.clusterKeys from the status list, for all leaves with an index below `leaves`. The status
// list is not verified yet; a.finish does that.
func (a *auditor) loadEventsFromStatus(leaves uint64) {
	seen := a.seenAhead(leaves)
	a.events, a.clusterKeys = seen.Events, seen.Keys
}
