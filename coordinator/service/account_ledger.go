package service

import (
	"context"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/money/payments"
	"gavel/raftfsm"
)

// booksServer implements gavelv1.BooksServer, which serves the farm's accounting records.
type booksServer struct {
	gavelv1.UnimplementedBooksServer
	*Server
}

// Read returns the part of the farm's accounting records that the caller may see.
func (s booksServer) Read(ctx context.Context, in *gavelv1.BooksRequest) (out *gavelv1.BooksResponse, _ error) {
	caller, err := s.Caller(ctx)
	if err != nil {
		return nil, err
	}
	if len(in.Builds) > 0 {
		return s.readPurposes(ctx, caller, in.Builds)
	}
	if in.Current {
		leave, err := s.enter(s.pending, caller)
		if err != nil {
			return nil, err
		}
		defer leave()
		if err := s.CatchUp(ctx); err != nil {
			return nil, err
		}
	}
	s.FSM.Read(func(st *raftfsm.State) {
		if out, err = payments.View(st, caller, in.References); err == nil {
			out.UnbondingMillis = max(0, out.UnbondingMillis-s.Clock.UnwrittenMillis(st))
		}
	})
	return out, err
}
