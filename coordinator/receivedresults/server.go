package receivedresults

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/members"
	"gavel/coordinator/service"
	"gavel/internal/assurance"
	"gavel/internal/base/shortid"
	"gavel/internal/proof/lineage"
	"gavel/internal/protocol/assurancepb"
	"gavel/internal/protocol/lineageclient"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

const (
	// peerTimeout bounds the wait for another coordinator's record.
	peerTimeout = time.Minute
	// partBuilds is the maximum number of builds in one message of the streaming call GivenHere.
	partBuilds = 10_000
)

// Server implements the service Answers.
type Server struct {
	gavelv1.UnimplementedAnswersServer
	Farm *service.Server
	Book *Book
	// Keyless returns the account for programs without a key, if the call comes from the coordinator's own machine.
	Keyless func(context.Context) (account build.ID, ok bool)
	// Judged adds the verdicts of verified builds to a list of uploaded results.
	Judged func(context.Context, []*gavelv1.UploadedResult) error
	// Refuted reports whether a verified run has refuted a result for an account.
	Refuted func(ctx context.Context, account build.ID, s lineage.Step) (bool, error)

	clock    clock
	quota    quota
	outboxes sync.Map // of *outbox, by the id of a coordinator
}

// Release returns nil if a build's result meets the given verification requirement, so that the action cache may serve
// it to the account. It also records the hit. row is the action's index in a shift, or -1.
func (s *Server) Release(ctx context.Context, account, id build.ID, row int, o assurance.Order) error {
	b, err := s.Farm.FindHere(ctx, id)
	if err != nil {
		return err
	}
	if b == nil {
		return errors.New("this coordinator does not know the build that produced the result")
	}
	s.Farm.FSM.Read(func(st *raftfsm.State) { err = st.MeetsRow(b, row, o) })
	if errors.Is(err, assurance.ErrNarrowed) && !b.Rules.Has(build.RuleOddsKept) { // only its transcript has the size of an older build's class
		if t, readErr := s.Farm.SettledBuild(id); readErr == nil && t != nil {
			s.Farm.FSM.Read(func(st *raftfsm.State) { err = st.MeetsRow(&t.Build, row, o) })
		}
	}
	if err != nil {
		return err
	}
	return s.Hit(ctx, account, b, row)
}

// Hit records that a cache serves a result to an account. It returns service.ErrRefuted if the result was refuted and
// must not be served.
func (s *Server) Hit(ctx context.Context, account build.ID, b *build.Build, row int) error {
	how := Cached
	if !confirmed(b, row) {
		refuted, err := s.Refuted(ctx, account, lineage.Step{Build: b.ID, Row: row})
		if err != nil {
			return err
		} else if refuted {
			return service.ErrRefuted
		}
		how |= Unconfirmed
	}
	s.Farm.NoteHit(account, b.ID, row)
	if b.Requester != account {
		s.Book.noteRow(account, Row{b.ID, row}, time.Now().UnixMilli())
	}
	s.Book.noteHit(account, Row{b.ID, row}, time.Now().UnixMilli())
	return s.note(account, b.ID, how)
}

func confirmed(b *build.Build, row int) bool {
	return b.RowAssurance(row).Meets(assurance.Confirmed()) == nil
}

// Record implements gavelv1.AnswersServer.
func (s *Server) Record(ctx context.Context, in *gavelv1.RecordRequest) (*gavelv1.RecordResponse, error) {
	account, err := s.Farm.Caller(ctx)
	if err != nil {
		return nil, err
	}
	if !s.Farm.Known(account) {
		return nil, errNoAccount
	}
	if len(in.Build) != len(build.ID{}) {
		return nil, status.Errorf(codes.InvalidArgument, "the build id has %d bytes, want 32", len(in.Build))
	}
	b, err := s.Farm.Find(ctx, build.ID(in.Build))
	if err != nil {
		return nil, err
	}
	if b.Requester != account {
		return nil, status.Error(codes.FailedPrecondition, "the build belongs to another account")
	}
	how := Withheld
	if in.Early {
		how = Early
	}
	if s.note(account, b.ID, how) != nil {
		return nil, status.Errorf(codes.Unavailable, "%s cannot write its record of answers", s.Farm.Name)
	}
	return &gavelv1.RecordResponse{}, nil
}

var errNoAccount = status.Error(codes.PermissionDenied, "your key has no account in this farm, so it has received no results: give the key that Bazel used")

func (s *Server) note(account, id build.ID, how How) error {
	err := s.Book.Note(account, id, how, time.Now().UnixMilli())
	if err != nil {
		s.Farm.Log.Error("a result is not given, because it cannot be recorded", "error", err)
	}
	return err
}

// Given implements gavelv1.AnswersServer.
func (s *Server) Given(in *gavelv1.GivenRequest, out grpc.ServerStreamingServer[gavelv1.GivenBuilds]) error {
	ctx := out.Context()
	account, leave, err := s.Farm.Admit(ctx)
	if err != nil {
		return err
	}
	defer leave()
	if !s.Farm.Known(account) {
		return errNoAccount
	}
	from := time.Now().Add(-windowOf(in))
	if err := s.Farm.CatchUp(ctx); err != nil {
		return status.Errorf(codes.Unavailable, "%s could not catch up with the farm, so it may lack the newest builds: %s", s.Farm.Name, status.Convert(err).Message())
	}
	if in.Withdrawn {
		l, err := s.listFromAll(ctx, account, from, true)
		if err != nil {
			return err
		}
		return sendUploads(out.Send, l.uploads)
	}
	var since int64
	s.Farm.FSM.Read(func(st *raftfsm.State) {
		since = max(st.Now()-time.Since(from).Milliseconds(), s.clock.farmTimeAt(from))
	})
	own, err := s.listGiven(ctx, account, from, since)
	if err != nil {
		return err
	}
	about := &gavelv1.GivenBuilds{Some: own.some, Partial: own.partial, SinceMillis: since, AllHits: own.allHits}
	if keyless, ok := s.Keyless(ctx); ok && keyless != account {
		theirs, err := s.listGiven(ctx, keyless, from, since)
		if err != nil {
			return err
		}
		about.Keyless = theirs.doubtful || theirs.some && s.Farm.Early
	}
	for _, id := range slices.SortedFunc(maps.Keys(own.builds), wire.Compare32) {
		b, err := s.Farm.Find(ctx, id)
		if err != nil {
			return status.Errorf(codes.Unavailable, "%s cannot read build %s: %s", s.Farm.Name, shortid.Of(id), status.Convert(err).Message())
		}
		how := own.builds[id]
		one := &gavelv1.GivenBuild{Id: id[:], Build: s.Farm.ViewFor(account, b), Early: how&Early != 0, Withheld: how == Withheld}
		if err := out.Send(&gavelv1.GivenBuilds{Builds: []*gavelv1.GivenBuild{one}}); err != nil {
			return err
		}
	}
	if err := own.send(out.Send); err != nil {
		return err
	}
	return out.Send(about)
}

// listing collects the results that an account has received in a period.
type listing struct {
	builds   map[build.ID]How // to look at: hits whose results are confirmed and stand are left out
	uploads  []*gavelv1.UploadedResult
	hits     []*gavelv1.Step // all of them
	allHits  bool            // see listsAllHits
	some     bool            // it was given something
	doubtful bool            // one of the results is known not to be confirmed
	partial  bool            // a coordinator's record began later
}

// listsAllHits reports whether l.hits has an entry for every build whose result came from the cache. It may not,
// because earlier releases record only the builds.
func (l *listing) listsAllHits() bool {
	hit := map[string]bool{}
	for _, h := range l.hits {
		hit[string(h.Build)] = true
	}
	for id, how := range l.builds {
		if how&Cached != 0 && !hit[string(id[:])] {
			return false
		}
	}
	return true
}

// send sends the hits and the uploads.
func (l *listing) send(to func(*gavelv1.GivenBuilds) error) error {
	for part := range slices.Chunk(l.hits, partBuilds) {
		if err := to(&gavelv1.GivenBuilds{Hits: part}); err != nil {
			return err
		}
	}
	return sendUploads(to, l.uploads)
}

// windowOf returns the length of the period that a request asks about, capped at a century.
func windowOf(in *gavelv1.GivenRequest) time.Duration {
	return time.Duration(min(max(0, in.WindowMillis), 100*365*24*hourMillis)) * time.Millisecond
}

// listFromAll asks every coordinator which results it has served to an account since the given time, and merges the
// answers. If `withdrawn` is set, it lists only the uploaded results that were withdrawn in that time; see
// gavelv1.GivenRequest.
func (s *Server) listFromAll(ctx context.Context, account build.ID, from time.Time, withdrawn bool) (*listing, error) {
	l, err := s.listLocal(account, from, withdrawn)
	if err != nil {
		return nil, err
	}
	for _, p := range s.Farm.Members.Others() {
		if err := l.addPeer(ctx, p.Conn, account, from, withdrawn); err != nil {
			return nil, missingRecordError(p.Name, err)
		}
	}
	l.some = len(l.builds)+len(l.uploads) > 0
	l.uploads, _, err = s.sortUploads(ctx, l.uploads)
	return l, err
}

// listGiven lists the results that any coordinator has given an account since `from`, and the account's own builds
// since the farm time `since`.
func (s *Server) listGiven(ctx context.Context, account build.ID, from time.Time, since int64) (*listing, error) {
	l, err := s.listFromAll(ctx, account, from, false)
	if err != nil {
		return nil, err
	}
	l.allHits = l.listsAllHits()
	var known bool
	var last uint64
	s.Farm.FSM.Read(func(st *raftfsm.State) {
		withdrawn := func(id build.ID) bool {
			_, is := st.Withdrawn(id)
			return is
		}
		maps.DeleteFunc(l.builds, func(id build.ID, how How) bool { return how == Cached && !withdrawn(id) })
		l.doubtful, known = len(l.builds)+len(l.uploads) > 0, st.KnowsWithdrawalsSince(since)
		last = visitInState(st.Builds(), since, func(b *build.Build) { l.addOwn(account, b, withdrawn(b.ID)) })
	})
	if !known {
		return nil, status.Errorf(codes.FailedPrecondition, "more than %d results were withdrawn in the requested time range: give a shorter --since", raftfsm.MaxWithdrawals)
	}
	err = visitLogged(s.Farm, last, since, func(b *build.Build) {
		s.Farm.FSM.Read(func(st *raftfsm.State) {
			_, withdrawn := st.Withdrawn(b.ID)
			l.addOwn(account, b, withdrawn)
		})
	})
	if err != nil {
		return nil, status.Errorf(codes.Unavailable, "%s cannot list all builds: %v", s.Farm.Name, status.Convert(err).Message())
	}
	return l, nil
}

// addOwn adds a build if the account has submitted it.
func (l *listing) addOwn(account build.ID, b *build.Build, withdrawn bool) {
	if b.Requester == account && b.Contest == nil {
		l.builds[b.ID] |= 0 // it keeps how it was given
		l.some, l.doubtful = true, l.doubtful || withdrawn || b.Delivers && !confirmed(b, -1)
	}
}

// listLocal lists the builds and uploads that this coordinator has served to an account since `from`.
func (s *Server) listLocal(account build.ID, from time.Time, withdrawn bool) (*listing, error) {
	builds, err := s.Book.Since(account, from.UnixMilli())
	var hits []lineage.Step
	if err == nil && !withdrawn {
		hits, err = s.Book.hitsSince(account, from.UnixMilli())
	}
	if err != nil {
		return nil, status.Errorf(codes.FailedPrecondition, "%s cannot list the results that it served: %v", s.Farm.Name, err)
	}
	uploads, err := s.uploadsHere(account, from, withdrawn)
	return &listing{builds: builds, uploads: uploads, hits: lineageclient.StepMessages(hits), partial: !s.Book.Covers(time.Since(from))}, err
}

// missingRecordError returns the error to report when a coordinator did not send its record of served results.
func missingRecordError(name string, err error) error {
	if status.Code(err) == codes.FailedPrecondition {
		return err
	}
	return status.Errorf(codes.FailedPrecondition, "%s did not report the results that it served: check that it is running, and try again (%s)", name, status.Convert(err).Message())
}

// addPeer adds another coordinator's record.
func (l *listing) addPeer(ctx context.Context, conn grpc.ClientConnInterface, account build.ID, from time.Time, withdrawn bool) error {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	var theirs *gavelv1.GivenBuilds
	err := members.Patiently(ctx, func() error {
		stream, err := gavelv1.NewAnswersClient(conn).GivenHere(ctx, &gavelv1.GivenRequest{WindowMillis: time.Since(from).Milliseconds(), Account: account[:], Withdrawn: withdrawn})
		if err == nil {
			theirs, err = assurancepb.Merged(stream)
		}
		return err
	})
	for _, g := range theirs.GetBuilds() {
		if len(g.Id) != len(build.ID{}) {
			return errors.New("its response contains a malformed build id")
		}
		l.builds[build.ID(g.Id)] |= How(g.How)
	}
	l.hits = append(l.hits, theirs.GetHits()...)
	l.uploads, l.partial = append(l.uploads, theirs.GetUploads()...), l.partial || theirs.GetPartial()
	return err
}

// GivenHere implements gavelv1.AnswersServer.
func (s *Server) GivenHere(in *gavelv1.GivenRequest, out grpc.ServerStreamingServer[gavelv1.GivenBuilds]) error {
	if _, err := s.Farm.Coordinator(out.Context()); err != nil {
		return err
	}
	if len(in.Account) != len(build.ID{}) {
		return status.Errorf(codes.InvalidArgument, "the account id has %d bytes, want 32", len(in.Account))
	}
	l, err := s.listLocal(build.ID(in.Account), time.Now().Add(-windowOf(in)), in.Withdrawn)
	if err != nil {
		return err
	}
	var all []*gavelv1.GivenBuild
	for id, how := range l.builds {
		all = append(all, &gavelv1.GivenBuild{Id: id[:], How: uint32(how)})
	}
	for part := range slices.Chunk(all, partBuilds) {
		if err := out.Send(&gavelv1.GivenBuilds{Builds: part}); err != nil {
			return err
		}
	}
	if err := l.send(out.Send); err != nil {
		return err
	}
	return out.Send(&gavelv1.GivenBuilds{Partial: l.partial})
}
