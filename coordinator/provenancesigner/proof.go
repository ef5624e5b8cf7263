package provenancesigner

import (
	"context"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/proof/check"
	"gavel/internal/proof/gather"
	"gavel/internal/proof/lineage"
	"gavel/internal/protocol/lineageclient"
	"gavel/raftfsm/build"
)

// Proof returns the file that gavel prove would write for the caller. It returns the errors of gather.File.
func (s *Server) Proof(ctx context.Context, file lineage.Sum) ([]byte, error) {
	_, leave, err := s.admit(ctx)
	if err != nil {
		return nil, err
	}
	p, last, err := gather.File(ctx, s.steps(), file, gather.Options{})
	leave()
	if err != nil {
		return nil, err
	}
	// The farm signs no provenance for a failed or refuted step. The proof is complete without one.
	signed, _ := s.File(ctx, &gavelv1.FileProvenanceRequest{File: file[:], Step: lineageclient.StepMessage(last.Step)})
	p.Provenance = signed.GetBundle()
	return lineage.Encode(check.Narrow(p, file))
}

// Graph returns the graph of earlier steps that the caller's client would save with a build's attestations, or nil if
// the build needs none. manifest is the build's encoded result.
func (s *Server) Graph(ctx context.Context, id build.ID, manifest []byte) ([]byte, error) {
	_, leave, err := s.admit(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	return lineageclient.Graph(ctx, s.steps(), id, manifest)
}

type serverKey struct{}

// With returns a context that carries a server to the window's pages.
func With(ctx context.Context, s *Server) context.Context {
	return context.WithValue(ctx, serverKey{}, s)
}

// Of returns the server that a context carries, or nil.
func Of(ctx context.Context) *Server {
	s, _ := ctx.Value(serverKey{}).(*Server)
	return s
}
