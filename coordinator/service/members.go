package service

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	"gavel/coordinator/members"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// peers returns the other coordinators, of every standing.
func (s *Server) peers() []Peer {
	if s.Members == nil {
		return s.Peers
	}
	var out []Peer
	for _, p := range s.Members.Others() {
		out = append(out, Peer{ID: p.ID, Name: p.Name, Address: p.Address, Node: p.Node})
	}
	return out
}

// Coordinator returns which coordinator makes a call, by a token that is valid for this one alone.
// Candidates and members that are leaving are coordinators too. The error is a gRPC status.
func (s *Server) Coordinator(ctx context.Context) (build.ID, error) {
	id, err := api.Authenticate(ctx, s.cluster, api.AudienceNode(s.id), s.now())
	if err != nil {
		return id, err
	}
	if id, err = accountOf(s.FSM, id); err != nil {
		return id, err
	}
	known := false
	if s.Members != nil {
		_, known = s.Members.Peer(id)
	} else {
		s.FSM.Read(func(st *raftfsm.State) { known = st.ShareIndex(id) != 0 })
	}
	if !known {
		return id, status.Error(codes.PermissionDenied, "only coordinators of this cluster may call this")
	}
	return id, nil
}

// standing returns how far a coordinator belongs to the cluster, by the farm state.
func (s *Server) standing(id build.ID) string {
	standing := members.Candidate
	s.FSM.Read(func(st *raftfsm.State) {
		switch m, listed := st.Member(id); {
		case !listed || m.Standing == raftfsm.StandingLeaving:
			standing = members.Leaving
		case m.Standing.Counts():
			standing = members.Counting
		}
	})
	return standing.String()
}
