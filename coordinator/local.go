package coordinator

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"sync"

	"cloud.google.com/go/longrunning/autogen/longrunningpb"
	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"github.com/kballard/go-shellquote"
	bspb "google.golang.org/genproto/googleapis/bytestream"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"gavel/api"
	"gavel/api/action"
	"gavel/api/execution"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/api/secure"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/verify/keys"
)

// local serves the Remote Execution API to programs of this machine that have no key, such as
// Bazel. They share one account, which builds in the private pool, and each user sees only their own part
// of it. Others use gavel proxy, which has a key.
type local struct {
	repb.UnimplementedExecutionServer
	longrunningpb.UnimplementedOperationsServer
	config  *Config
	key     *keys.Signer // nil if this coordinator has no such account
	logKey  *seal.PrivateKey
	caller  func(context.Context) ([32]byte, error) // by the call's token
	node    *node
	machine string // see machineName
	notes   *execution.Notes
	results repb.ActionCacheServer // set before the first call

	opening chan struct{} // full while a call opens the door
	mu      sync.Mutex    // guards what follows
	door    *execution.Server
	client  *api.Client
}

func (n *node) openLocal(ctx context.Context) (*local, error) {
	l := &local{config: &n.config, caller: n.service.Caller, node: n, machine: machineName(), opening: make(chan struct{}, 1)}
	if n.config.LocalKey == "" {
		return l, nil
	}
	l.notes = execution.NewNotes(l.tell)
	var err error
	if l.key, err = keys.Load(ctx, n.config.LocalKey); err != nil {
		return nil, fmt.Errorf("loading the key of this machine's programs: %w", err)
	}
	if l.logKey, err = seal.ReadKey(n.config.LocalLogKey); err != nil {
		return nil, fmt.Errorf("loading the log key of this machine's programs: %w", err)
	}
	return l, nil
}

// enter returns the server that acts for this machine's programs, and a context that names the caller's user.
func (l *local) enter(ctx context.Context) (*execution.Server, context.Context, error) {
	u, err := l.user(ctx)
	if err != nil {
		return nil, nil, err
	}
	s, err := l.server(ctx)
	return s, u.In(ctx), err
}

// server is enter for a caller that was admitted.
func (l *local) server(ctx context.Context) (*execution.Server, error) {
	if s := l.open(); s != nil {
		return s, nil
	}
	select {
	case l.opening <- struct{}{}:
		defer func() { <-l.opening }()
	case <-ctx.Done():
		return nil, status.FromContextError(ctx.Err()).Err()
	}
	if s := l.open(); s != nil {
		return s, nil
	}
	c, err := l.connect(ctx)
	if err != nil {
		return nil, status.Errorf(codes.Unavailable, "the farm cannot build for this machine's programs yet: %v", err)
	}
	answers, err := l.direct(ctx, c)
	if err != nil {
		return nil, errors.Join(status.Errorf(codes.Unavailable, "the farm cannot build for this machine's programs yet: %v", err), c.Close())
	}
	door, err := execution.New(ctx, execution.Config{
		Farm: c, Near: near{l}, Terms: l.terms, Shifts: true, Cramped: l.cramped(), Early: l.config.early(), Direct: answers, LogKey: l.logKey,
		Flags: l.flags(), Notes: l.notes, Pages: secure.Pages(l.config.logURL()), Log: l.node.log,
	})
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.door, l.client = door, c
	return door, nil
}

// open returns the server that acts for this machine's programs, if there is one yet.
func (l *local) open() *execution.Server {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.door
}

// connect dials this coordinator, whose store and cache the calls of near use. The client learns of the others from it.
func (l *local) connect(ctx context.Context) (*api.Client, error) {
	o := api.Options{
		Endpoints: []string{l.config.self().Address}, Signer: commandKey{l.key}, Cluster: l.node.cluster,
		CoordinatorKeys: l.node.encryption.keys, Secure: l.config.Secure, Dial: l.node.in.Dial,
	}
	return api.Dial(ctx, o)
}

// cramped reports whether the whole farm runs on this machine, and one shift can use all its processors.
func (l *local) cramped() (one bool) {
	l.node.fsm.Read(func(st *raftfsm.State) { one = st.Genesis().Simulated })
	return one && runtime.GOMAXPROCS(0) < action.MaxRowsAtOnce
}

// flags name the farm and the key that it made for this machine's programs. gavel up puts the key
// into keys/ of the farm's directory.
func (l *local) flags() string {
	return " --farm " + shellquote.Join(filepath.Dir(filepath.Dir(l.config.LocalKey))) + " --key " + shellquote.Join(l.config.LocalKey)
}

// terms has an action built in the first private pool, and again by as many validators as it has
// room for, at most two.
func (l *local) terms(info *gavelv1.InfoResponse, a *action.Action) (*build.Terms, error) {
	p, err := privatePool(info)
	if err != nil {
		return nil, err
	}
	return &build.Terms{
		Pool: p.Name, Platform: a.Root, TimeoutMillis: a.TimeoutMillis, Validators: validatorsAmong(p.Domains), SamplePPM: l.config.samplePPM(),
		DeadlineMillis: info.FarmMillis + localDeadline.Milliseconds(), LogKey: l.logKey.Public(),
	}, nil
}

// privatePool returns the pool in which this machine's programs build.
func privatePool(info *gavelv1.InfoResponse) (*gavelv1.Pool, error) {
	for _, p := range info.Pools {
		if p.Lane == build.LaneHouse.String() {
			return p, nil
		}
	}
	return nil, errors.New("the farm has no private pool: use gavel proxy")
}

func (l *local) close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.door == nil {
		return nil
	}
	l.door.Close()
	return l.client.Close()
}

// Execute implements repb.ExecutionServer.
func (l *local) Execute(q *repb.ExecuteRequest, stream grpc.ServerStreamingServer[longrunningpb.Operation]) error {
	s, ctx, err := l.enter(stream.Context())
	if err != nil {
		return err
	}
	return s.Execute(q, streamOf[longrunningpb.Operation]{stream, ctx})
}

// WaitExecution implements repb.ExecutionServer.
func (l *local) WaitExecution(q *repb.WaitExecutionRequest, stream grpc.ServerStreamingServer[longrunningpb.Operation]) error {
	s, ctx, err := l.enter(stream.Context())
	if err != nil {
		return err
	}
	return s.WaitExecution(q, streamOf[longrunningpb.Operation]{stream, ctx})
}

// stream serves what a command prints, while it runs.
func (l *local) stream(q *bspb.ReadRequest, to bspb.ByteStream_ReadServer) (taken bool, err error) {
	if !execution.IsStdout(q.ResourceName) {
		return false, nil
	}
	s, ctx, err := l.enter(to.Context())
	if err != nil {
		return true, err
	}
	return true, s.ReadStdout(q, streamOf[bspb.ReadResponse]{to, ctx})
}

// GetOperation implements longrunningpb.OperationsServer.
func (l *local) GetOperation(ctx context.Context, q *longrunningpb.GetOperationRequest) (*longrunningpb.Operation, error) {
	s, ctx, err := l.enter(ctx)
	if err != nil {
		return nil, err
	}
	return s.GetOperation(ctx, q)
}

// ListOperations implements longrunningpb.OperationsServer.
func (l *local) ListOperations(ctx context.Context, q *longrunningpb.ListOperationsRequest) (*longrunningpb.ListOperationsResponse, error) {
	s, ctx, err := l.enter(ctx)
	if err != nil {
		return nil, err
	}
	return s.ListOperations(ctx, q)
}

// CancelOperation implements longrunningpb.OperationsServer.
func (l *local) CancelOperation(ctx context.Context, q *longrunningpb.CancelOperationRequest) (*emptypb.Empty, error) {
	s, ctx, err := l.enter(ctx)
	if err != nil {
		return nil, err
	}
	return s.CancelOperation(ctx, q)
}

// DeleteOperation implements longrunningpb.OperationsServer.
func (l *local) DeleteOperation(ctx context.Context, q *longrunningpb.DeleteOperationRequest) (*emptypb.Empty, error) {
	s, ctx, err := l.enter(ctx)
	if err != nil {
		return nil, err
	}
	return s.DeleteOperation(ctx, q)
}

// WaitOperation implements longrunningpb.OperationsServer.
func (l *local) WaitOperation(ctx context.Context, q *longrunningpb.WaitOperationRequest) (*longrunningpb.Operation, error) {
	s, ctx, err := l.enter(ctx)
	if err != nil {
		return nil, err
	}
	return s.WaitOperation(ctx, q)
}
