package frontend

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"

	"cloud.google.com/go/longrunning/autogen/longrunningpb"
	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/proto"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/protocol/assurancepb"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/testkit/fakefarm"
)

type job = fakefarm.Job

// serve starts a guarded gRPC server in memory, and returns a connection to it.
func serve(t *testing.T, register func(*grpc.Server)) *grpc.ClientConn {
	l, g := bufconn.Listen(1<<16), grpc.NewServer(append(Guard(), grpc.WaitForHandlers(true))...)
	register(g)
	go g.Serve(l)
	conn, err := grpc.NewClient("passthrough:memory", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return l.DialContext(ctx) }))
	check(t, err)
	t.Cleanup(func() { conn.Close(); g.Stop() })
	return conn
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantCode(t *testing.T, what string, err error, code codes.Code) {
	t.Helper()
	if status.Code(err) != code {
		t.Errorf("%s: %v, want %v", what, err, code)
	}
}

// rig is a server with a pipeline on a fake farm, in fake time. A header names the session of a call.
type rig struct {
	*testing.T
	farm    *fakefarm.Farm
	server  *Server
	session Session // of the owner
	conn    *grpc.ClientConn
	ops     longrunningpb.OperationsClient

	mu    sync.Mutex // guards notes
	notes []*gavelv1.InvocationNote
}

// onFarm runs a test under an order that takes early answers, if the test has the farm give them.
func onFarm(t *testing.T, test func(*rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{T: t, farm: fakefarm.New(t)}
		r.start()
		test(r)
	})
}

func (r *rig) start() {
	c := r.farm.Config()
	c.Order.Provisional = true
	p, err := pipeline.New(r.Context(), c)
	check(r.T, err)
	r.session = Session{Owner: true, Pipeline: p, Flags: " --farm f", Notes: NewNotes(func(_ context.Context, n *gavelv1.InvocationNotes) error {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.notes = append(r.notes, n.Notes...)
		return nil
	})}
	r.server = New(r.admit, p.Close)
	r.Cleanup(r.server.Close)
	r.conn = serve(r.T, NewProxy(nil, r.server).Register)
	r.ops = longrunningpb.NewOperationsClient(r.conn)
}

func (r *rig) admit(ctx context.Context) (*Session, error) {
	s := r.session
	for _, user := range metadata.ValueFromIncomingContext(ctx, "user") {
		s.Owner = false
		if user == "stranger" {
			return nil, status.Error(codes.Unauthenticated, "who is that?")
		}
		copy(s.ID[:], user)
	}
	return &s, nil
}

func as(ctx context.Context, user string) context.Context {
	return metadata.AppendToOutgoingContext(ctx, "user", user)
}

// within returns the context of a call for a target of the invocation "run".
func within(ctx context.Context, target string) context.Context {
	raw, _ := proto.Marshal(&repb.RequestMetadata{ToolInvocationId: "run", TargetId: target, ActionMnemonic: "CppCompile"})
	return metadata.AppendToOutgoingContext(ctx, assurancepb.MetadataHeader, string(raw))
}

type execution = grpc.ServerStreamingClient[longrunningpb.Operation]

// begin has a job executed, and returns when it waits for the farm.
func (r *rig) begin(ctx context.Context, j job) (name string, _ execution) {
	d := r.farm.Upload(j)
	stream, err := repb.NewExecutionClient(r.conn).Execute(ctx, &repb.ExecuteRequest{ActionDigest: d.Proto()})
	check(r.T, err)
	synctest.Wait()
	return named{action: d}.operation(), stream
}

func (r *rig) run(ctx context.Context, j job) *repb.ExecuteResponse {
	r.Helper()
	_, stream := r.begin(ctx, j)
	return r.end(stream)
}

func (r *rig) rejoin(ctx context.Context, name string) execution {
	stream, err := repb.NewExecutionClient(r.conn).WaitExecution(ctx, &repb.WaitExecutionRequest{Name: name})
	check(r.T, err)
	synctest.Wait()
	return stream
}

// all reads a stream to its end.
func all[M any](from grpc.ServerStreamingClient[M], err error) (out []*M, _ error) {
	for err == nil {
		var m *M
		if m, err = from.Recv(); err == nil {
			out = append(out, m)
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return out, err
}

func errorOf[T any](_ T, err error) error { return err }

// end returns the response with which an execution ends.
func (r *rig) end(stream execution) *repb.ExecuteResponse {
	r.Helper()
	ops, err := all(stream, nil)
	check(r.T, err)
	response := new(repb.ExecuteResponse)
	check(r.T, ops[len(ops)-1].GetResponse().UnmarshalTo(response))
	return response
}

// right checks that a response has the output of a job.
func (r *rig) right(response *repb.ExecuteResponse, name string) {
	r.Helper()
	if got := r.farm.Output(response.Result); got != fakefarm.Right(name) || response.Status != nil {
		r.Errorf("%s has the output %q and the status %v", name, got, response.Status)
	}
}

func (r *rig) stateOf(op *longrunningpb.Operation, err error) *repb.ExecuteOperationMetadata {
	r.Helper()
	check(r.T, err)
	m := new(repb.ExecuteOperationMetadata)
	check(r.T, op.Metadata.UnmarshalTo(m))
	return m
}

func (r *rig) state(ctx context.Context, name string) *repb.ExecuteOperationMetadata {
	r.Helper()
	return r.stateOf(r.ops.GetOperation(ctx, &longrunningpb.GetOperationRequest{Name: name}))
}
