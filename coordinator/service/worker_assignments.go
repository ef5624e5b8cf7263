package service

import (
	"bytes"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/display"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// Work streams the full list of a worker's duties to that worker: first at once, and then after every change. A change during a send
// goes into the next message. With in.TakesInputs, the first message that starts an assignment also carries inputs that the worker may lack.
func (s *Server) Work(in *gavelv1.WorkRequest, stream grpc.ServerStreamingServer[gavelv1.Assignments]) error {
	ctx := stream.Context()
	worker, leave, err := s.admit(ctx, s.streams)
	if err != nil {
		return err
	}
	defer leave()
	if err := s.RefuseDuringKeyHold(); err != nil {
		return err
	}
	end := s.connected.open(worker)
	defer func() { end(ctx.Err() != nil) }()
	s.connected.recordSandbox(worker, in.Sandbox)
	concerned := s.FSM.Follow(worker)
	defer concerned.Close()
	var last *gavelv1.Assignments
	var lastWork []byte // encodeWithoutTimes(last)
	for {
		changed := concerned.Changed()
		var now *gavelv1.Assignments
		var begun []assignedAction
		var room int64
		s.FSM.Read(func(st *raftfsm.State) {
			now = s.askEarly(st, worker, assignments(st, worker))
			now.Logs = s.wantedLogs(st, worker)
			now.Standing = s.Standings.Of(st, worker, last.GetStanding().GetIndex())
			unwritten := s.Clock.UnwrittenMillis(st)
			for _, l := range now.Leases { // FarmMillis omits time that Raft has not recorded. It must never go back, so shorten the deadline instead
				l.LeaseUntilMillis -= unwritten
			}
			if in.TakesInputs {
				begun = newActions(st, last, now)
				room = pushRoom(st, worker, now)
			}
		})
		for _, l := range now.Leases {
			if l.Builder {
				l.LogBytes = s.Logs.builderLimit()
			}
		}
		work, err := encodeWithoutTimes(now)
		if err != nil {
			return status.Error(codes.Internal, err.Error())
		}
		if last == nil || len(now.Standing.GetLosses()) > 0 || !bytes.Equal(work, lastWork) {
			last, lastWork = now, work
			if len(begun) > 0 {
				now = proto.CloneOf(last)
				now.Inputs = s.Blobs.inputsToPush(ctx, worker, begun, room)
			}
			if err := stream.Send(now); err != nil {
				return err
			}
		}
		var again <-chan time.Time
		if now.Attendance.GetNeeding() > 0 { // poll, because a build can stop needing this worker without waking this stream
			again = time.After(needingEvery)
		} else if now.Standing.GetRest() != nil || now.Standing.GetRests() { // no entry marks the end of a rest
			again = time.After(restEvery)
		}
		select {
		case <-changed:
		case <-again:
		case <-ctx.Done():
			return status.FromContextError(ctx.Err()).Err()
		}
	}
}

// newActions returns the actions that the list `now` tells the worker to begin, except those that the previous list `last` already did.
func newActions(st *raftfsm.State, last, now *gavelv1.Assignments) (out []assignedAction) {
	told := map[string]bool{}
	for _, l := range last.GetLeases() {
		told[string(l.Lease)] = !l.Deferred
	}
	for _, l := range now.Leases {
		if b, ok := st.Build(build.ID(l.Build)); ok && !l.Started && !l.Deferred && !told[string(l.Lease)] {
			out = append(out, assignedAction{b.Inputs(), cas.OfSum(build.ID(l.ActionDigest), int64(l.ActionBytes))})
		}
	}
	return out
}

// encodeWithoutTimes encodes a list of duties without the fields that change with every tick and heartbeat, so that equal work has
// equal bytes. It clears those fields for a moment, because a copy would cost more than the encoding.
func encodeWithoutTimes(a *gavelv1.Assignments) ([]byte, error) {
	defer hide(&a.FarmMillis)()
	if a.Standing != nil {
		defer hide(&a.Standing.Index)()
		defer hide(&a.Standing.Losses)()
	}
	for _, l := range a.Leases {
		defer hide(&l.LeaseUntilMillis)()
	}
	for _, u := range a.Uploads {
		defer hide(&u.UntilMillis)()
	}
	return proto.MarshalOptions{Deterministic: true}.Marshal(a)
}

// hide clears a field, and returns the function that restores it.
func hide[T any](field *T) (restore func()) {
	var zero T
	value := *field
	*field = zero
	return func() { *field = value }
}

// assignments returns a worker's current tasks as a gRPC message. A worker must not know whether it is one of a build's
// first validators or belongs to a panel that was drawn later, so the message does not say. It does say, in
// Lease.Again, if the worker is to run a build a second time.
func assignments(st *raftfsm.State, worker build.ID) *gavelv1.Assignments {
	a := st.Assignments(worker)
	out := &gavelv1.Assignments{FarmMillis: st.Now(), Registered: a.Registered, Absent: a.Absent, Stake: int64(a.FreeStake), Rules: uint32(st.Rules())}
	if w, ok := st.Worker(worker); ok {
		out.Draining, out.Sandbox, out.LeftOut = w.Draining, display.ShowSandbox(st.Sandbox(worker)), exclusions(st, w)
	}
	out.LowestSpotRate = int64(lowestSpotRate(st, worker))
	showAttendance(st, worker, out)
	for i := range a.Auctions {
		out.Auctions = append(out.Auctions, showAuction(st, &a.Auctions[i]))
	}
	for _, r := range a.Reveals {
		out.Reveals = append(out.Reveals, idBytes(r.Auction))
	}
	for i := range a.Leases {
		l := &a.Leases[i]
		lease := &gavelv1.Lease{
			Lease: idBytes(l.Lease), Build: idBytes(l.Build), ActionDigest: idBytes(l.ActionDigest), ActionBytes: l.ActionBytes, Platform: l.Platform,
			Builder: l.Builder, Started: l.Started, Again: l.Again,
			LeaseUntilMillis: l.LeaseUntil, BoundMillis: l.BoundUntil, LeaseMillis: l.LeaseMillis, Vary: uint32(l.Vary), Runs: l.Runs, Rules: uint32(l.Rules), Account: idBytes(l.Account),
			Roster: l.Roster, Isolated: l.Isolated, Deferred: l.Deferred, Answered: l.Answered, SandboxProfile: l.Profile.String(),
		}
		lease.Rows, lease.MayLeaveOut, lease.Salts = string(l.Rows), l.MayLeaveOut, l.Salts
		if b, ok := st.Build(l.Build); ok && l.WarmOwner != (build.ID{}) {
			lease.Warm, lease.WarmOwner = b.Terms.Warm, idBytes(l.WarmOwner)
		}
		if l.Builder {
			lease.LogKey = idBytes(l.LogKey)
			if b, ok := st.Build(l.Build); ok {
				lease.LogKey = idBytes(logKeyOf(st, b))
			}
		}
		if b, ok := st.Build(l.Build); ok && l.Rules.Has(build.RuleAnnex) && !isPrivate(st, b.Terms.Pool) {
			lease.SealTo = idBytes(l.LogKey)
		}
		addSize(st, l, lease)
		out.Leases = append(out.Leases, lease)
	}
	for i := range a.Uploads {
		u := &a.Uploads[i]
		out.Uploads = append(out.Uploads, &gavelv1.Upload{Build: idBytes(u.Build), Lease: idBytes(u.Lease), Result: idBytes(u.Result), Evidence: u.Evidence, UntilMillis: u.Until})
	}
	for i := range a.Asks {
		q := &a.Asks[i]
		out.Asks = append(out.Asks, &gavelv1.AskDuty{
			Pool: q.Pool, Epoch: q.Epoch, Reserve: int64(q.Reserve), Metered: q.Metered, Sealed: q.Sealed, Opens: q.Opens, Bond: int64(q.Bond), EpochMillis: q.EpochMillis,
			Rate: q.Rated,
		})
		if q.Stands {
			out.Asks[i].Standing = new(int64(q.Standing))
		}
	}
	for _, id := range a.Busy {
		out.Awarded = append(out.Awarded, idBytes(id))
	}
	return out
}

// addSize tells a worker the declared size and the time limit of its run, if the build's pool pays by time.
func addSize(st *raftfsm.State, l *raftfsm.Lease, out *gavelv1.Lease) {
	if b, ok := st.Build(l.Build); ok && st.PoolOf(b).PaysByTime() {
		out.Size, out.LimitMillis = declaredSize(l.Size), l.LimitMillis
	}
}

func declaredSize(s build.Size) *gavelv1.Size {
	if !s.Declared() {
		return nil
	}
	return &gavelv1.Size{Millis: s.Millis, CpuMillis: s.CPUMillis, MemoryBytes: s.MemoryBytes, Rows: s.Rows}
}

func showAuction(st *raftfsm.State, a *raftfsm.AuctionOffer) *gavelv1.Auction {
	out := &gavelv1.Auction{
		Auction: idBytes(a.Auction), Build: idBytes(a.Build), ActionDigest: idBytes(a.ActionDigest), ActionBytes: a.ActionBytes,
		Platform: a.Platform, TimeoutMillis: a.TimeoutMillis, InputBytes: a.InputBytes,
		Reserve: int64(a.Reserve), Bond: int64(a.Bond), OpenedMillis: a.OpenedAt, EndsMillis: a.EndsAt, Committed: a.Committed, SandboxProfile: a.Profile.String(),
	}
	if b, ok := st.Build(a.Build); ok {
		size := b.Terms.Size
		out.Size = declaredSize(size)
		out.Rules = uint32(b.Rules)
		if pool := st.PoolOf(b); pool.PaysByTime() {
			out.Work = pool.Rate.Work(size, size.Millis)
		}
	}
	for _, step := range a.Value.Steps {
		out.Value = append(out.Value, &gavelv1.ValueStep{FromMillis: int64(step.StartMillis), Value: int64(step.Value)})
	}
	return out
}

// lowestSpotRate returns the lowest rate that the open spot pools of a worker pay their validators, or 0 if none pays one.
// The pools of a worker that has not registered are unknown. It gets the highest rate, so that it reveals its own only if it must.
func lowestSpotRate(st *raftfsm.State, worker build.ID) escrow.Credits {
	w, registered := st.Worker(worker)
	var rates []escrow.Credits
	for _, pool := range st.Pools() {
		closed, _ := st.PoolStanding(pool.Name)
		if rate := st.SpotRate(pool); !closed && rate > 0 && (!registered || w.In(pool)) {
			rates = append(rates, rate)
		}
	}
	switch {
	case len(rates) == 0:
		return 0
	case !registered:
		return slices.Max(rates)
	}
	return slices.Min(rates)
}
