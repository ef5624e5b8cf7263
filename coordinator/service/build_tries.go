package service

import (
	"context"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// showNextTry adds to a build's view the build that has replaced it. A worker of the build does not see it, because it asks
// about its own run and not about the request.
func (s *Server) showNextTry(ctx context.Context, v *gavelv1.Build, caller build.ID, b *build.Build) error {
	if b.Verdict == 0 || slices.ContainsFunc(b.Attempts, func(a build.Attempt) bool { return a.Worker == caller }) {
		return nil
	}
	try := build.TryKey(b.Requester, b.ID, &b.Terms)
	var next build.ID
	var inState bool
	s.FSM.Read(func(st *raftfsm.State) { next, inState = st.NextTry(try) })
	if !inState {
		var err error
		if next, err = s.Archive.NextTry(try); err != nil {
			return status.Errorf(codes.Unavailable, "%s cannot read its archive: %v", s.Name, err)
		}
	}
	if next == (build.ID{}) {
		return nil
	}
	later, err := s.find(ctx, next)
	if status.Code(err) == codes.NotFound {
		return nil
	}
	if err != nil {
		return err
	}
	if b.CheckNextTry(&later.Terms).Code == build.Done { // the farm state cannot check a try that names an archived build
		v.ReplacedBy = idBytes(next)
	}
	return nil
}
