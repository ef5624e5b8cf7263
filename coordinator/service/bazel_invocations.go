package service

import (
	"context"
	"slices"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/bazelruns"
	"gavel/internal/reapi/frontend"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// invocations implements the service that receives notes about Bazel invocations.
type invocations struct {
	gavelv1.UnimplementedInvocationsServer
	*Server
}

// Note accepts notes about the caller's invocations.
func (s invocations) Note(ctx context.Context, in *gavelv1.InvocationNotes) (*gavelv1.NoteResponse, error) {
	caller, leave, err := s.admit(ctx, s.pending)
	if err != nil {
		return nil, err
	}
	defer leave()
	return &gavelv1.NoteResponse{}, s.TakeNotes(ctx, caller, in)
}

// Pass accepts notes that another coordinator forwards.
func (s invocations) Pass(ctx context.Context, in *gavelv1.PassedNotes) (*gavelv1.NoteResponse, error) {
	from, err := s.Coordinator(ctx)
	if err != nil {
		return nil, err
	}
	account, err := id32("account", in.Account)
	if err != nil {
		return nil, err
	}
	return &gavelv1.NoteResponse{}, s.keepNotes(ctx, account, from, in.Notes)
}

// TakeNotes stores an account's notes and forwards them to the other coordinators, because a reader
// may ask any coordinator.
func (s *Server) TakeNotes(ctx context.Context, account build.ID, in *gavelv1.InvocationNotes) error {
	if err := s.keepNotes(ctx, account, s.id, in); err != nil || s.Members == nil || s.Bazel.Mirrored() {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	var calls sync.WaitGroup
	for _, p := range s.Members.Others() {
		calls.Go(func() { // an unreachable coordinator misses the notes
			_, _ = gavelv1.NewInvocationsClient(p.Conn).Pass(ctx, &gavelv1.PassedNotes{Account: account[:], Notes: in})
		})
	}
	calls.Wait()
	return nil
}

// keepNotes stores the notes that an account gave to a coordinator.
func (s *Server) keepNotes(ctx context.Context, account, coordinator build.ID, in *gavelv1.InvocationNotes) error {
	if !s.Known(account) || s.shutsOut(account) { // queued notes may outlast their account's admission
		return status.Error(codes.PermissionDenied, "sending invocation notes requires an admitted account in this farm")
	}
	if in.GetBatch() == 0 || len(in.Notes) > frontend.MaxNotes {
		return status.Errorf(codes.InvalidArgument, "the request needs a batch number and may have at most %d notes", frontend.MaxNotes)
	}
	var who raftfsm.Teammate
	var branches bool // a coordinator of an earlier release cannot read an invocation that has one
	s.FSM.Read(func(st *raftfsm.State) {
		who, branches = st.Teammate(account, ""), st.Rules().Has(build.RuleBranchesStored)
	})
	bounded := &gavelv1.InvocationNotes{Batch: in.Batch}
	for _, n := range in.Notes {
		if branches || n.Kind != gavelv1.InvocationNote_KIND_BRANCH {
			bounded.Notes = append(bounded.Notes, frontend.Bounded(n))
		}
	}
	if err := s.Bazel.Take(ctx, bazelruns.Teller{Account: account, Name: who.Name, Rule: who.Rule}, coordinator, bounded, s.now()); err != nil {
		s.Log.Debug("notes are lost", "why", err) // the storage engine already logs a warning about a failing disk
		return status.Error(codes.Unavailable, "this coordinator cannot store notes at the moment")
	}
	return nil
}

// TeamInvocations returns the runs with the given id that the caller or its team has reported, newest first. If
// id is empty, it returns all runs of the caller and the team. It does not load each run's action lists. An
// isolated CI job sees only its own runs.
func (s *Server) TeamInvocations(ctx context.Context, id string) ([]*bazelruns.Run, error) {
	caller, err := s.Caller(ctx)
	if err != nil || caller == (build.ID{}) {
		return nil, err
	}
	runs, err := s.Bazel.List(ctx, id)
	s.FSM.Read(func(st *raftfsm.State) {
		reader := st.Teammate(caller, "")
		runs = slices.DeleteFunc(runs, func(r *bazelruns.Run) bool {
			return r.Account != caller && !isTeammateOf(st, reader, r.Account, r.Rule)
		})
	})
	return bazelruns.WithoutContinued(runs), err
}
