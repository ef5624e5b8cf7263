package service

import (
	"bytes"
	"context"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/members"
	"gavel/internal/base/shortid"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// GetBuild returns the current view of a build, and the reasons why it is waiting.
func (s *Server) GetBuild(ctx context.Context, in *gavelv1.GetBuildRequest) (*gavelv1.Build, error) {
	caller, b, leave, err := s.admitForBuild(ctx, s.pending, in.Build)
	if err != nil {
		return nil, err
	}
	defer leave()
	v := s.ViewFor(caller, b)
	s.FSM.Read(func(st *raftfsm.State) { v.Waiting = waitReasons(st, b, caller) })
	if err := s.showNextTry(ctx, v, caller, b); err != nil {
		return nil, err
	}
	return s.withReasons(ctx, caller, b, v), nil
}

// ViewFor returns a caller's view of a build. The argument b must be a copy that is not shared with the farm state.
func (s *Server) ViewFor(caller build.ID, b *build.Build) *gavelv1.Build {
	var v *gavelv1.Build
	index, _ := s.FSM.Applied()
	gone := s.departedOf(b)
	s.FSM.Read(func(st *raftfsm.State) { v = s.viewWith(gone, caller, b, st) })
	v.RaftIndex = index
	return v
}

// WatchBuild sends a build's view at once, and again after every change that the caller may see, until
// the build has settled. It skips intermediate states if the caller reads too slowly.
func (s *Server) WatchBuild(in *gavelv1.GetBuildRequest, stream grpc.ServerStreamingServer[gavelv1.Build]) error {
	caller, b, leave, err := s.admitForBuild(stream.Context(), s.streams, in.Build)
	if err != nil {
		return err
	}
	defer leave()
	return s.watch(stream.Context(), caller, b, stream.Send)
}

// FollowBuild is like WatchBuild, for a given account. The caller must limit the number of concurrent
// calls.
func (s *Server) FollowBuild(ctx context.Context, account, id build.ID, send func(*gavelv1.Build) error) error {
	b, err := s.find(ctx, id)
	if err != nil {
		return err
	}
	return s.watch(ctx, account, b, send)
}

func (s *Server) watch(ctx context.Context, caller build.ID, b *build.Build, send func(*gavelv1.Build) error) error {
	if b.State == build.Settled {
		return send(s.withReasons(ctx, caller, b, s.ViewFor(caller, b)))
	}
	concerned := s.FSM.Follow(b.ID)
	defer concerned.Close()
	var last *gavelv1.Build
	for {
		changed := concerned.Changed()
		now, err := s.changedView(caller, b.ID, last)
		if err != nil {
			return err
		}
		if now == nil && last == nil {
			now = s.ViewFor(caller, b) // the build is in the archive
		}
		if now != nil {
			if err := send(s.withReasons(ctx, caller, b, now)); err != nil {
				return err
			}
			if now.State == build.Settled.String() {
				return nil
			}
			last = now
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return status.FromContextError(ctx.Err()).Err()
		}
	}
}

// changedView returns a build's current view from the farm state, or nil if the view equals `last`.
func (s *Server) changedView(caller, id build.ID, last *gavelv1.Build) (now *gavelv1.Build, err error) {
	s.FSM.Read(func(st *raftfsm.State) {
		b, ok := st.Build(id)
		if !ok {
			if last != nil {
				err = status.Error(codes.Aborted, "the build has moved to the archive: repeat the request")
			}
			return
		}
		_, early := s.earlyResult(caller, b)
		if last != nil && last.Version != 0 && last.Version == b.Version && early == (len(last.EarlyManifest) > 0) {
			return
		}
		now = s.view(caller, b, st)
	})
	if now == nil {
		return nil, err
	}
	if last != nil {
		// Send nothing if only the Raft index differs. A message would tell the caller that a hidden part of the
		// build has changed.
		now.RaftIndex = last.RaftIndex
		if proto.Equal(now, last) {
			return nil, nil
		}
	}
	now.RaftIndex, _ = s.FSM.Applied()
	return now, nil
}

// ListBuilds returns the newest builds of the replicated state, newest first.
func (s *Server) ListBuilds(ctx context.Context, in *gavelv1.ListBuildsRequest) (*gavelv1.ListBuildsResponse, error) {
	caller, err := s.Caller(ctx)
	if err != nil {
		return nil, err
	}
	limit := int(in.Limit)
	if limit == 0 {
		limit = defaultListed
	}
	limit = min(limit, maxListed)
	if in.Own > 0 {
		limit = min(limit, int(in.Own))
	}
	if len(in.Command) > 0 {
		return s.earlierBuilds(ctx, in.Command, in.Project, limit)
	}
	out := &gavelv1.ListBuildsResponse{}
	index, _ := s.FSM.Applied()
	s.FSM.Read(func(st *raftfsm.State) {
		all := st.Builds()
		for _, b := range all[min(uint64(in.Skip), uint64(len(all))):] {
			if len(out.Builds) == limit {
				break
			}
			if in.SoldIn != "" && (b.Terms.Pool != in.SoldIn || b.State != build.Settled || b.Payment <= 0) {
				continue
			}
			onlyAsWorker := in.Own > 0 && b.Requester != caller
			if onlyAsWorker && !slices.ContainsFunc(b.Attempts, func(a build.Attempt) bool { return a.Worker == caller }) {
				continue
			}
			v := s.view(caller, b, st)
			if onlyAsWorker && !slices.ContainsFunc(v.Attempts, func(a *gavelv1.Attempt) bool { return bytes.Equal(a.WorkerId, caller[:]) }) {
				continue // the view hides the caller's seat
			}
			v.RaftIndex = index
			if why := awaitedWorkers(st, b); why != nil {
				v.Waiting = &gavelv1.Waiting{Reasons: why}
			}
			out.Builds = append(out.Builds, v)
		}
	})
	return out, nil
}

// askArchive asks a peer for a build that has left the farm state. It returns nil if the
// peer does not have the build or does not answer.
func (s *Server) askArchive(ctx context.Context, p members.Peer, id build.ID) *build.Build {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	answer, err := p.Node.Archived(ctx, &gavelv1.GetBuildRequest{Build: id[:]})
	if err != nil || len(answer.Record) == 0 {
		return nil
	}
	var b build.Build
	if err := wire.Decode(answer.Record, &b); err != nil || b.ID != id {
		s.Log.Warn("archived build does not decode", "peer", p.Name, "build", shortid.Of(id))
		return nil
	}
	return &b
}
