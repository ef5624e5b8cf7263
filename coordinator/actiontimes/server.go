package actiontimes

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/service"
	"gavel/internal/reapi/pipeline"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// passTimeout is how long forwarding a report of run times may take. A coordinator that does not answer in time misses
// the report.
const passTimeout = time.Second

// Server implements the service RunTimes.
type Server struct {
	gavelv1.UnimplementedRunTimesServer
	Farm  *service.Server
	Table *Table
}

// Recall implements gavelv1.RunTimesServer.
func (s *Server) Recall(ctx context.Context, _ *gavelv1.RecallRunTimesRequest) (*gavelv1.RunTimeList, error) {
	account, leave, err := s.Farm.Admit(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	times, err := s.Of(account).Recall(ctx)
	return &gavelv1.RunTimeList{Times: times}, err
}

// Report implements gavelv1.RunTimesServer.
func (s *Server) Report(ctx context.Context, in *gavelv1.RunTimeList) (*gavelv1.ReportRunTimesResponse, error) {
	account, leave, err := s.Farm.Admit(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	return &gavelv1.ReportRunTimesResponse{}, s.Of(account).Report(ctx, in.Times)
}

// Pass implements gavelv1.RunTimesServer.
func (s *Server) Pass(ctx context.Context, in *gavelv1.PassedRunTimes) (*gavelv1.ReportRunTimesResponse, error) {
	if _, err := s.Farm.Coordinator(ctx); err != nil {
		return nil, err
	}
	if len(in.Account) != len(build.ID{}) {
		return nil, status.Errorf(codes.InvalidArgument, "the account id has %d bytes, want 32", len(in.Account))
	}
	return &gavelv1.ReportRunTimesResponse{}, ofAccount{s, build.ID(in.Account)}.store(in.Times)
}

// Of returns the run times that an account may read and write.
func (s *Server) Of(account build.ID) pipeline.RunTimes { return ofAccount{s, account} }

// ofAccount implements pipeline.RunTimes.
type ofAccount struct {
	server  *Server
	account build.ID
}

func (o ofAccount) groups() (groups []string, err error) {
	if !o.server.Farm.Known(o.account) {
		return nil, status.Error(codes.PermissionDenied, "your key has no account in this farm; ask its admin for one")
	}
	o.server.Farm.FSM.Read(func(st *raftfsm.State) { groups = groupsOf(st, o.account) })
	return groups, nil
}

func (o ofAccount) Recall(context.Context) (times []*gavelv1.RunTime, _ error) {
	groups, err := o.groups()
	for _, name := range groups {
		times = append(times, o.server.Table.list(name)...)
	}
	return times, err
}

// Report also passes the times to the other coordinators, because the next proxy may ask any of them.
func (o ofAccount) Report(ctx context.Context, times []*gavelv1.RunTime) error {
	if err := o.store(times); err != nil || o.server.Farm.Members == nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, passTimeout)
	defer cancel()
	var calls sync.WaitGroup
	for _, p := range o.server.Farm.Members.Others() {
		calls.Go(func() {
			_, _ = gavelv1.NewRunTimesClient(p.Conn).Pass(ctx, &gavelv1.PassedRunTimes{Account: o.account[:], Times: times})
		})
	}
	calls.Wait()
	return nil
}

func (o ofAccount) store(times []*gavelv1.RunTime) error {
	groups, err := o.groups()
	if err != nil {
		return err
	}
	if len(times) > pipeline.MaxReportedTimes {
		return status.Errorf(codes.InvalidArgument, "the report has %d run times, at most %d are allowed", len(times), pipeline.MaxReportedTimes)
	}
	o.server.Table.put(groups[len(groups)-1], times)
	return nil
}
