package service

import (
	"context"
	"errors"
	"slices"

	"google.golang.org/grpc/status"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/members"
)

// CatchUp waits until this coordinator has applied all entries committed before the call. It normally proposes an empty
// Raft entry for that. For a caller that is not admitted it uses FollowLeader instead, because such a caller could fill
// the log with empty entries.
func (s *Server) CatchUp(ctx context.Context) error {
	if s.calledByStranger(ctx) {
		return s.FollowLeader(ctx)
	}
	_, _, err := s.propose(ctx, nil)
	return err
}

// calledByStranger reports whether a call is made with a key that a private farm has not admitted. It returns false for
// the coordinator's own work, which has no key. A token that has expired during the call counts as not admitted,
// because the caller chooses when its token expires.
func (s *Server) calledByStranger(ctx context.Context) bool {
	key, err := s.CallerKey(ctx)
	if err != nil {
		_, notPeer := s.Coordinator(ctx)
		return api.HasToken(ctx) && notPeer != nil
	}
	account, err := s.AccountOf(key)
	return err != nil || s.shutsOut(account)
}

// FollowLeader waits until this coordinator has applied every entry whose outcome has been reported to a client. It
// normally only asks the leader for its applied index. It proposes an empty entry instead if the leader does not
// answer. It also does so on the first call in each term, because a new leader may not have applied all older entries
// yet.
func (s *Server) FollowLeader(ctx context.Context) error {
	raft := s.Consensus.Status()
	if raft.Term == s.caughtUpTerm.Load() && (raft.State == "leader" || s.awaitIndexOf(ctx, raft.Leader.Name) == nil) {
		return nil
	}
	if ctx.Err() != nil { // the caller has left, and the leader may be well
		return status.FromContextError(ctx.Err()).Err()
	}
	_, _, err := s.propose(ctx, nil)
	if err == nil {
		s.caughtUpTerm.Store(raft.Term)
	}
	return err
}

var errNotLeading = errors.New("the coordinator does not lead")

// awaitIndexOf waits until this coordinator has applied as many entries as the leader with this name.
func (s *Server) awaitIndexOf(ctx context.Context, leader string) error {
	peers := s.peers()
	at := slices.IndexFunc(peers, func(p members.Peer) bool { return p.Name == leader })
	if at < 0 {
		return errNotLeading
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	there, err := peers[at].Node.Status(ctx, &gavelv1.StatusRequest{})
	if err != nil {
		return err
	}
	if there.State != "leader" {
		return errNotLeading
	}
	return s.FSM.WaitApplied(ctx, there.Index)
}
