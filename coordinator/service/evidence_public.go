package service

import (
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/shortid"
	"gavel/raftfsm/build"
)

// PublicAttestations returns the part of Attestations that the transparency log shows to everybody,
// which is everything except the workers' statements. It is empty if the log does not have the
// build.
func (s *Server) PublicAttestations(id build.ID) (*gavelv1.AttestationsResponse, error) {
	out := &gavelv1.AttestationsResponse{}
	logged, err := s.Evidence.Lookup(id)
	if err == nil && logged != nil {
		err = s.showLogged(out, logged)
	}
	if err != nil {
		s.Log.Warn("the log cannot be read", "build", shortid.Of(id), "error", err)
		return nil, status.Error(codes.Unavailable, "the log cannot be read at the moment")
	}
	return out, nil
}
