package recovery

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"gavel/internal/base/shortid"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/audit"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

// export holds the facts of an audited export.
type export struct {
	entry      uint64 // the last that was replayed
	until      time.Time
	unreplayed uint64
	// newer is the state at that entry, or the kept state if the replay ends before it.
	newer      *raftfsm.State
	hashAtKept raftfsm.ID          // of the replayed state at the last kept entry
	keptBuilds map[raftfsm.ID]bool // the builds that had settled by then

	// These fields have only events after the last kept entry.
	keyChanges     map[raftfsm.ID]*logleaves.Key // the last of each account
	withdrawals    []*logleaves.Withdrawal
	removedWorkers map[raftfsm.ID]bool    // by the admin
	invitations    []build.JoinInvitation // that were used or revoked
	revokedInvites map[raftfsm.ID]bool
}

// readExport audits an export, and checks that it continues the kept history.
func readExport(ctx context.Context, kept Kept, o CompareOptions) (*export, error) {
	x := &export{
		keptBuilds: map[raftfsm.ID]bool{}, keyChanges: map[raftfsm.ID]*logleaves.Key{},
		removedWorkers: map[raftfsm.ID]bool{}, revokedInvites: map[raftfsm.ID]bool{},
	}
	report, err := x.audit(ctx, kept, o)
	if err != nil {
		return nil, err
	}
	x.unreplayed = report.Newer.Leaves
	if err := x.readLeaves(ctx, o.Export, report, kept.Entry); err != nil {
		return nil, err
	}
	switch reached := x.entry >= kept.Entry; {
	case reached && x.hashAtKept != kept.Hash:
		return nil, fmt.Errorf("it has another history of this farm, which differs at entry %d or before. It may come from a copy that was restored for practice", kept.Entry)
	case !reached && len(x.keyChanges)+len(x.withdrawals) == 0:
		return nil, fmt.Errorf("it is older than the history that is kept: its entries end at %d, and the farm keeps all up to %d", x.entry, kept.Entry)
	case !reached:
		x.newer = kept.State
	}
	return x, nil
}

// audit replays the export, and returns the audit's report if that is clean.
func (x *export) audit(ctx context.Context, kept Kept, o CompareOptions) (*audit.Report, error) {
	cluster := kept.State.Cluster()
	request := audit.Request{
		Dir: o.Export, Cluster: hex.EncodeToString(cluster[:]), Recoveries: slices.Clone(o.Recoveries), Fresh: true, Out: io.Discard,
		Observe: func(s *raftfsm.State, a *raftfsm.Applied) { x.observe(s, a, kept.Entry) },
	}
	for _, r := range kept.State.Rosters() {
		if r.Recovery != nil {
			request.Recoveries = append(request.Recoveries, r.ID(cluster))
		}
	}
	report, err := request.Audit(ctx)
	if later, ok := errors.AsType[*build.UnacceptedError](err); ok {
		return nil, fmt.Errorf("it has a later recovery, whose id begins with %x. If that recovery was yours, accept it first: gavel cluster accept ID", later.ID[:4])
	}
	switch {
	case err != nil:
		return nil, err
	case report.Cluster != "" && report.Cluster != request.Cluster:
		return nil, fmt.Errorf("it is the log of another farm, %s, and this farm is %s", shortid.OfHex(report.Cluster), shortid.Of(cluster))
	case !report.Clean():
		return nil, fmt.Errorf("it fails its audit, so it is damaged or forged (%s). gavel audit --dir shows all violations", &report.Deviations[0])
	}
	return report, nil
}

func (x *export) observe(s *raftfsm.State, a *raftfsm.Applied, lastKept uint64) {
	x.newer = s
	x.entry = a.Index
	x.until = time.UnixMilli(a.WallMillis).UTC().Truncate(time.Second)
	if a.Index > lastKept {
		x.recordCommands(a)
		return
	}
	for _, t := range a.Transcripts {
		x.keptBuilds[t.Build] = true
	}
	if a.Index == lastKept {
		roster, _ := s.NextRecovery()
		x.hashAtKept = roster.Recovery.State
	}
}

// recordCommands records the facts of a lost entry that the state does not remember.
func (x *export) recordCommands(a *raftfsm.Applied) {
	var entry raftfsm.Entry
	var batch build.Batch
	if wire.Decode(a.Record, &entry) != nil || wire.Decode(entry.Data, &batch) != nil {
		return // the farm has refused the whole entry
	}
	for i, m := range batch.Commands {
		var manage build.Manage
		var reusable build.Reusable
		var worker build.JoinWorker
		var coordinator build.Join
		switch {
		case a.Outcomes[i].Code != build.Done:
		case m.Type == build.TypeManage && wire.Decode(m.Payload, &manage) == nil && manage.Act == build.ManageRemove:
			x.removedWorkers[manage.Worker] = true
		case m.Type == build.TypeReusable && wire.Decode(m.Payload, &reusable) == nil && reusable.AtOnce == 0:
			x.invitations = append(x.invitations, reusable.Invitation)
			x.revokedInvites[reusable.Invitation.ID()] = true
		case m.Type == build.TypeJoinWorker && wire.Decode(m.Payload, &worker) == nil && x.newer.Presence(m.Sender).Invitation == (raftfsm.ID{}):
			x.invitations = append(x.invitations, worker.Proof.Invitation)
		case m.Type == build.TypeJoin && wire.Decode(m.Payload, &coordinator) == nil:
			x.invitations = append(x.invitations, coordinator.Invitation.Invitation)
		}
	}
}

// readLeaves finds the lost changes of keys and the lost withdrawals. The leaves have them even if the replay ends
// early, as it does when the farm withholds entries for the sake of a running build.
func (x *export) readLeaves(ctx context.Context, dir string, audited *audit.Report, lastKept uint64) error {
	walk := tlog.NewWalk(tlog.DirSource(dir), audited.Leaves)
	for {
		_, leaves, err := walk.Next(ctx)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		for _, raw := range leaves {
			switch leaf, err := logleaves.Read(raw); {
			case err != nil:
				return err
			case leaf.Key != nil && leaf.Key.Index > lastKept:
				x.keyChanges[raftfsm.ID(leaf.Key.Account)] = leaf.Key
			case leaf.Withdrawal != nil && leaf.Withdrawal.Index > lastKept:
				x.withdrawals = append(x.withdrawals, leaf.Withdrawal)
			}
		}
	}
	root, _ := shortid.Whole(audited.Root) // the audit has written it
	faults, err := walk.Finish(ctx, root)
	if len(faults) > 0 {
		return errors.New("its files have changed since the audit")
	}
	return err
}
