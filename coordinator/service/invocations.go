package service

import (
	"context"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/reapi/frontend"
	"gavel/raftfsm/build"
)

// invocations takes notes about runs of Bazel.
type invocations struct {
	gavelv1.UnimplementedInvocationsServer
	*Server
}

// Note takes notes about the caller's invocations.
func (s invocations) Note(ctx context.Context, in *gavelv1.InvocationNotes) (*gavelv1.NoteResponse, error) {
	caller, leave, err := s.admit(ctx, s.pending)
	if err != nil {
		return nil, err
	}
	defer leave()
	return &gavelv1.NoteResponse{}, s.TakeNotes(ctx, caller, in)
}

// Pass takes notes that another coordinator was given.
func (s invocations) Pass(ctx context.Context, in *gavelv1.PassedNotes) (*gavelv1.NoteResponse, error) {
	if _, err := s.Coordinator(ctx); err != nil {
		return nil, err
	}
	account, err := id32("account", in.Account)
	if err != nil {
		return nil, err
	}
	return &gavelv1.NoteResponse{}, s.keepNotes(account, in.Notes)
}

// TakeNotes keeps an account's notes and passes them on, because its reader may ask any coordinator.
func (s *Server) TakeNotes(ctx context.Context, account build.ID, in *gavelv1.InvocationNotes) error {
	if err := s.keepNotes(account, in); err != nil || s.Members == nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	var calls sync.WaitGroup
	for _, p := range s.Members.Others() {
		calls.Go(func() { // a coordinator that is away misses them
			_, _ = gavelv1.NewInvocationsClient(p.Conn).Pass(ctx, &gavelv1.PassedNotes{Account: account[:], Notes: in})
		})
	}
	calls.Wait()
	return nil
}

func (s *Server) keepNotes(account build.ID, in *gavelv1.InvocationNotes) error {
	if !s.Known(account) {
		return status.Error(codes.PermissionDenied, "only keys with an account of this farm may send notes")
	}
	if in.GetBatch() == 0 || len(in.Notes) > frontend.MaxNotes {
		return status.Errorf(codes.InvalidArgument, "want a batch number and at most %d notes", frontend.MaxNotes)
	}
	s.bazel.take(account, in, s.now())
	return nil
}

// Invocations returns the caller's runs of Bazel, the one with the newest news first.
func (s *Server) Invocations(ctx context.Context) ([]Invocation, error) {
	caller, err := s.Caller(ctx)
	if err != nil {
		return nil, err
	}
	return s.bazel.of(caller), nil
}
