package service

import (
	"context"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// maxListedTokens limits the admin's token list so that it fits into one message. Only the newest tokens are listed.
const maxListedTokens = 8192

// tokenService implements the service Tokens.
type tokenService struct {
	gavelv1.UnimplementedTokensServer
	server *Server
}

// List implements gavelv1.TokensServer.
func (t tokenService) List(ctx context.Context, _ *gavelv1.ListTokensRequest) (*gavelv1.ListTokensResponse, error) {
	s := t.server
	caller, leave, err := s.admit(ctx, s.pending)
	if err != nil {
		return nil, err
	}
	defer leave()
	if err := s.CatchUp(ctx); err != nil { // another coordinator may just have opened or revoked a token
		return nil, err
	}
	out := &gavelv1.ListTokensResponse{WallMillis: s.now().UnixMilli()}
	s.FSM.Read(func(st *raftfsm.State) {
		orders := st.StandingOrders(caller)
		for _, o := range orders[max(0, len(orders)-maxListedTokens):] {
			out.Tokens = append(out.Tokens, &gavelv1.ListTokensResponse_Token{Order: wire.Encode(&o), Owner: st.Name(o.Owner)})
		}
	})
	return out, nil
}

// Endpoint implements gavelv1.TokensServer.
func (t tokenService) Endpoint(ctx context.Context, _ *gavelv1.EndpointRequest) (*gavelv1.EndpointResponse, error) {
	s := t.server
	out := s.ownEndpoint()
	if _, err := s.Coordinator(ctx); err == nil { // a peer collects the certificates
		return out, nil
	}
	if _, err := s.Caller(ctx); err != nil {
		return nil, err
	}
	out.PeerCertificates, out.MissingPeers = s.PeerCertificates(ctx)
	return out, nil
}

// orderOf returns the standing order of a build, or nil if the requester signed the build itself.
func orderOf(b *build.Build) []byte {
	if b.Order == (build.ID{}) {
		return nil
	}
	return idBytes(b.Order)
}
