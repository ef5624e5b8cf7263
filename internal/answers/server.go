package answers

import (
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/service"
	"gavel/internal/assurance"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

const (
	// peerPatience is how long to wait for a coordinator that does not answer, as it may be starting.
	peerPatience = 3 * time.Second
	peerPause    = 200 * time.Millisecond
)

// Server implements the service Answers.
type Server struct {
	gavelv1.UnimplementedAnswersServer
	Farm *service.Server
	Book *Book
	// CatchUp returns when this coordinator has applied what the leader had when it was called.
	CatchUp func(context.Context)
	// Keyless returns the account of the programs without a key, if a call comes from their machine.
	Keyless func(context.Context) (account build.ID, ok bool)
}

// Release returns nil if the action cache may give an account a result of a build under an order. It records the hit.
func (s *Server) Release(ctx context.Context, account, id build.ID, o assurance.Order) error {
	b, err := s.Farm.FindHere(ctx, id)
	if err != nil {
		return err
	}
	if b == nil {
		return errors.New("its build is not known here")
	}
	var now int64
	s.Farm.FSM.Read(func(st *raftfsm.State) { now, err = st.Now(), st.Meets(b, o) })
	if err != nil {
		return err
	}
	how := Cached
	if b.Assurance().Meets(assurance.Order{Confirmations: 1}) != nil {
		how |= Unconfirmed
	}
	return s.Book.Note(account, id, how, now)
}

// GivesEarly records that an account may read a build's result before the verdict.
func (s *Server) GivesEarly(account, id build.ID) error {
	var now int64
	s.Farm.FSM.Read(func(st *raftfsm.State) { now = st.Now() })
	return s.Book.Note(account, id, Early, now)
}

// Given implements gavelv1.AnswersServer.
func (s *Server) Given(in *gavelv1.GivenRequest, out grpc.ServerStreamingServer[gavelv1.GivenBuild]) error {
	ctx := out.Context()
	account, leave, err := s.Farm.Admit(ctx)
	if err != nil {
		return err
	}
	defer leave()
	if !s.Farm.Known(account) {
		return status.Error(codes.PermissionDenied, "your key has no account in this farm, so it was given no results: give the key that Bazel built with")
	}
	s.CatchUp(ctx)
	given, noted, err := s.given(ctx, account, in.SinceMillis)
	if err != nil {
		return err
	}
	if keyless, ok := s.Keyless(ctx); ok && keyless != account && !noted {
		if _, noted, err = s.given(ctx, keyless, in.SinceMillis); err != nil {
			return err
		}
		if noted {
			return status.Error(codes.NotFound, "this key was given no results, but this machine's programs without a key were")
		}
	}
	for _, id := range slices.SortedFunc(maps.Keys(given), wire.Compare32) {
		b, err := s.Farm.Find(ctx, id)
		if err != nil {
			return status.Errorf(codes.Unavailable, "%s cannot read build %x: %s", s.Farm.Name, id[:6], status.Convert(err).Message())
		}
		if err := out.Send(&gavelv1.GivenBuild{Id: id[:], Build: s.Farm.ViewFor(account, b), Early: given[id]&Early != 0}); err != nil {
			return err
		}
	}
	return nil
}

// given returns the builds to look at for an account. Hits whose results are confirmed and stand are left out, but
// they count for some.
func (s *Server) given(ctx context.Context, account build.ID, since int64) (given map[build.ID]How, some bool, err error) {
	if given, err = s.recorded(account, since); err != nil {
		return nil, false, err
	}
	for _, p := range s.Farm.Members.Others() {
		if err := askPeer(ctx, p.Conn, &gavelv1.GivenRequest{SinceMillis: since, Account: account[:]}, given); err != nil {
			return nil, false, silent(p.Name, err)
		}
	}
	some = len(given) > 0
	var known bool
	var last uint64 // the SettledOrder of the newest build that is not in the state and may have settled since
	own := func(b *build.Build) {
		if b.Requester == account && b.Contest == nil && (b.State != build.Settled || b.SettledAt >= since) {
			given[b.ID] |= 0 // it keeps how it was given
			some = true
		}
	}
	s.Farm.FSM.Read(func(st *raftfsm.State) {
		known = st.KnowsWithdrawalsSince(since)
		maps.DeleteFunc(given, func(id build.ID, how How) bool {
			_, withdrawn := st.Withdrawn(id)
			return how == Cached && !withdrawn
		})
		var oldest *build.Build
		for _, b := range st.Builds() {
			if own(b); b.State == build.Settled && (oldest == nil || b.SettledOrder < oldest.SettledOrder) {
				oldest = b
			}
		}
		if oldest != nil && oldest.SettledAt >= since {
			last = oldest.SettledOrder - 1
		}
	})
	if !known {
		return nil, false, status.Errorf(codes.FailedPrecondition, "more than %d results were withdrawn in that time: give a shorter --since", raftfsm.MaxWithdrawals)
	}
	if err := earlier(s.Farm, last, since, own); err != nil {
		return nil, false, status.Errorf(codes.Unavailable, "%s cannot list all builds: %v", s.Farm.Name, status.Convert(err).Message())
	}
	return given, some, nil
}

// recorded returns what this coordinator's book has.
func (s *Server) recorded(account build.ID, since int64) (map[build.ID]How, error) {
	given, err := s.Book.Since(account, since)
	if err != nil {
		return nil, status.Errorf(codes.FailedPrecondition, "%s cannot say which results it gave: %v", s.Farm.Name, err)
	}
	return given, nil
}

// silent is the error for a coordinator whose record is missing.
func silent(name string, err error) error {
	switch status.Code(err) {
	case codes.FailedPrecondition:
		return err
	case codes.Unimplemented:
		return status.Errorf(codes.FailedPrecondition, "%s runs an earlier release, which does not record the results that it gives: upgrade it", name)
	}
	return status.Errorf(codes.FailedPrecondition, "%s does not say which results it gave: start it, and try again (%s)", name, status.Convert(err).Message())
}

// askPeer adds another coordinator's record to given.
func askPeer(ctx context.Context, conn grpc.ClientConnInterface, in *gavelv1.GivenRequest, given map[build.ID]How) error {
	for begun := time.Now(); ; {
		stream, err := gavelv1.NewAnswersClient(conn).GivenHere(ctx, in)
		for err == nil {
			var g *gavelv1.GivenBuild
			if g, err = stream.Recv(); err == nil && len(g.Id) == len(build.ID{}) {
				given[build.ID(g.Id)] |= How(g.How)
			} else if err == nil {
				err = errors.New("it names a build by a malformed id")
			}
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		if status.Code(err) != codes.Unavailable || time.Since(begun) > peerPatience {
			return err
		}
		select {
		case <-time.After(peerPause):
		case <-ctx.Done():
			return err
		}
	}
}

// GivenHere implements gavelv1.AnswersServer.
func (s *Server) GivenHere(in *gavelv1.GivenRequest, out grpc.ServerStreamingServer[gavelv1.GivenBuild]) error {
	if _, err := s.Farm.Coordinator(out.Context()); err != nil {
		return err
	}
	if len(in.Account) != len(build.ID{}) {
		return status.Errorf(codes.InvalidArgument, "an account id of %d bytes, want 32", len(in.Account))
	}
	given, err := s.recorded(build.ID(in.Account), in.SinceMillis)
	for id, how := range given {
		if err := out.Send(&gavelv1.GivenBuild{Id: id[:], How: uint32(how)}); err != nil {
			return err
		}
	}
	return err
}
