package service

import (
	"context"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/consensus"
	"gavel/coordinator/members"
	"gavel/coordinator/revokedstreams"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// peers returns all other coordinators, including those that are joining or leaving. The caller must not change
// the slice.
func (s *Server) peers() []members.Peer {
	if s.Members == nil {
		return nil
	}
	return s.Members.Others()
}

// Coordinator returns the coordinator that makes a call. The call's token must be addressed to
// this node. Candidates and leaving members count as coordinators. The error is a gRPC status.
func (s *Server) Coordinator(ctx context.Context) (build.ID, error) {
	id, err := api.Authenticate(ctx, s.cluster, api.AudienceNode(s.id), s.now())
	if err != nil {
		return id, err
	}
	if id, err = revokedstreams.RequireKey(ctx, id, s.AccountOf); err != nil {
		return id, err
	}
	known := false
	if s.Members != nil {
		_, known = s.Members.Peer(id)
	} else {
		s.FSM.Read(func(st *raftfsm.State) { known = st.ShareIndex(id) != 0 })
	}
	if !known {
		return id, status.Error(codes.PermissionDenied, "only coordinators of this cluster may call this method")
	}
	return id, nil
}

// addMembership adds to a coordinator's status n its membership state and whether it votes in Raft, as this
// node sees them.
func (s *Server) addMembership(id build.ID, n *gavelv1.NodeStatus) {
	n.Id, n.Standing = idBytes(id), raftfsm.StandingLeaving.String()
	var seat string
	s.FSM.Read(func(st *raftfsm.State) {
		seat = members.RaftID(st.Genesis().Coordinators, id)
		if m, listed := st.Member(id); listed {
			n.Standing = m.Standing.String()
		}
	})
	n.Votes = s.Seats == nil || slices.ContainsFunc(s.Seats(), func(c consensus.Seat) bool { return c.ID == seat && c.Votes })
}
