package service

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/shortid"
	"gavel/internal/display"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// A worker's reason for giving up is no part of the farm state, because a transcript is public and stays for ever.
// It is stored as a log of one chunk, so it is mirrored, bounded and removed like the build's other logs.

// reasonLog returns the id under which a worker's reason for giving up an assignment is stored among the build's logs.
func reasonLog(assignment build.ID) build.ID { return wire.NewHasher("reason").Fixed(assignment).Sum() }

// GiveReason stores the calling worker's reason for giving up an assignment. Only the first reason for each assignment
// is kept.
func (s *Server) GiveReason(ctx context.Context, in *gavelv1.GiveReasonRequest) (*gavelv1.GiveReasonResponse, error) {
	caller, b, leave, err := s.admitForBuild(ctx, s.pending, in.Build)
	if err != nil {
		return nil, err
	}
	defer leave()
	assignment, err := id32("lease", in.Lease)
	if err != nil {
		return nil, err
	}
	switch a := attemptFor(b, assignment, caller); {
	case a == nil && b.Verdict == 0: // another coordinator may know it already
		return nil, status.Errorf(codes.Aborted, "assignment %s is not known here", shortid.Of(assignment))
	case a == nil || a.Worker != caller:
		return nil, status.Error(codes.PermissionDenied, "only the worker of an assignment may say why it gives up")
	case !a.Active():
		return nil, status.Error(codes.FailedPrecondition, "the assignment has ended")
	}
	if text := display.GaveUpLine(in.Text); text != "" {
		err = s.Logs.putReason(ctx, b.ID, assignment, text)
	}
	return &gavelv1.GiveReasonResponse{}, err
}

// putReason stores a worker's reason for giving up, and returns when a majority of the coordinators has it. Errors are
// gRPC statuses.
func (l *Logs) putReason(ctx context.Context, id, assignment build.ID, text string) error {
	w, err := l.writer(id, reasonLog(assignment))
	if err != nil {
		return cmp.Or(l.copies.Failed(err), status.Errorf(codes.Internal, "storing the reason: %v", err))
	}
	defer w.close()
	if err := w.append(0, []byte(text)); err != nil {
		return err
	}
	return l.spread(ctx, w)
}

// reason returns a worker's reason for giving up an assignment, or "" if no coordinator has a readable one.
func (l *Logs) reason(ctx context.Context, id, assignment build.ID) string {
	here := func() string {
		r, _ := l.reader(id, reasonLog(assignment))
		if r == nil {
			return ""
		}
		defer r.close()
		_, text, _ := r.next()
		return display.GaveUpLine(string(text))
	}
	text := here()
	if text == "" && l.fetch(ctx, id, reasonLog(assignment)) == nil {
		text = here()
	}
	return text
}

// withReasons returns a copy of the view v with the reasons of the workers that gave up. Only the requester, the admin
// and coordinators get the reasons, because a reason may name the build's files. b may be older than v.
func (s *Server) withReasons(ctx context.Context, caller build.ID, b *build.Build, v *gavelv1.Build) *gavelv1.Build {
	silent := func(a *gavelv1.Attempt) bool { return a.State == build.AttemptSilent.String() }
	if s.Logs == nil || !slices.ContainsFunc(v.Attempts, silent) {
		return v
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	if b.State != build.Settled {
		now, _ := s.FindHere(ctx, b.ID) // the view stands without reasons
		b = cmp.Or(now, b)
	}
	who := outsider
	s.FSM.Read(func(st *raftfsm.State) { who = accessLevelOf(st, caller, b) })
	if who == outsider {
		return v
	}
	v = proto.CloneOf(v)
	var reading sync.WaitGroup
	for i, shown := range v.Attempts[:min(len(v.Attempts), len(b.Attempts))] { // an insider sees every attempt, in its order
		a := &b.Attempts[i]
		if silent(shown) && (a.GaveUp || !b.Rules.Has(build.RuleSilentTriedAgain)) { // older rules do not record who gave up
			reading.Go(func() { shown.GaveUp = s.Logs.reason(ctx, b.ID, a.Lease(b.ID)) })
		}
	}
	reading.Wait()
	return v
}
