package signer

import (
	"context"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/proof/check"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/walk"
	"gavel/internal/protocol/remote"
)

// Proof returns the file that gavel prove would write for the caller. It returns the errors of walk.File.
func (s *Server) Proof(ctx context.Context, file lineage.Sum) ([]byte, error) {
	_, leave, err := s.admit(ctx)
	if err != nil {
		return nil, err
	}
	p, last, err := walk.File(ctx, s.steps(), file, walk.Options{})
	leave()
	if err != nil {
		return nil, err
	}
	// The farm signs no provenance for a failed or refuted step. The proof is complete without one.
	signed, _ := s.File(ctx, &gavelv1.FileProvenanceRequest{File: file[:], Step: remote.StepMessage(last.Step)})
	p.Provenance = signed.GetBundle()
	return lineage.Encode(check.Narrow(p, file))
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
