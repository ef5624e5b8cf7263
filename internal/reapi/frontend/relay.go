package frontend

import (
	"context"

	"cloud.google.com/go/longrunning/autogen/longrunningpb"
	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"gavel/internal/protocol/assurancepb"
	"gavel/raftfsm/build"
)

// UserHeader is the gRPC header that identifies a token's user, so that different users do not share operations. It grants no rights.
const UserHeader = "gavel-user-bin"

// RegisterRelay adds the REAPI services to a gRPC server, and forwards all their calls to the farm with an access token. The
// pipeline then runs in the coordinators, so provisional answers get their verdicts even after this process has ended. The
// callbacks `token` and `user` return the token and the caller's id for a call.
func RegisterRelay(to *grpc.Server, farm grpc.ClientConnInterface, token func(context.Context) (string, error), user func(context.Context) build.ID, n *Notes) {
	r := &relay{conn: withToken{farm, token, user}}
	NewProxy(r.conn, nil).Register(to)
	RegisterEvents(to, func(context.Context) (*Session, error) { return &Session{Notes: n}, nil })
	repb.RegisterExecutionServer(to, r)
	longrunningpb.RegisterOperationsServer(to, r)
}

// withToken is a connection that adds a token and the client's metadata to each call.
type withToken struct {
	to    grpc.ClientConnInterface
	token func(context.Context) (string, error)
	user  func(context.Context) build.ID
}

func (c withToken) headers(ctx context.Context) (context.Context, error) {
	token, err := c.token(ctx)
	if err != nil {
		return nil, err
	}
	user := c.user(ctx)
	md := metadata.Pairs("authorization", "Bearer "+token, UserHeader, string(user[:]))
	md.Set(assurancepb.MetadataHeader, metadata.ValueFromIncomingContext(ctx, assurancepb.MetadataHeader)...)
	return metadata.NewOutgoingContext(ctx, md), nil
}

// Invoke implements grpc.ClientConnInterface.
func (c withToken) Invoke(ctx context.Context, method string, in, out any, opts ...grpc.CallOption) error {
	ctx, err := c.headers(ctx)
	if err != nil {
		return err
	}
	return c.to.Invoke(ctx, method, in, out, opts...)
}

// NewStream implements grpc.ClientConnInterface.
func (c withToken) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	ctx, err := c.headers(ctx)
	if err != nil {
		return nil, err
	}
	return c.to.NewStream(ctx, desc, method, opts...)
}

type relay struct {
	repb.UnimplementedExecutionServer
	longrunningpb.UnimplementedOperationsServer
	conn grpc.ClientConnInterface
}

// call forwards a unary request to the farm. It takes the method's name from ctx.
func call[M any](ctx context.Context, to grpc.ClientConnInterface, q proto.Message) (*M, error) {
	method, _ := grpc.Method(ctx)
	out := new(M)
	return out, to.Invoke(ctx, method, q, out)
}

func (r *relay) Execute(q *repb.ExecuteRequest, to grpc.ServerStreamingServer[longrunningpb.Operation]) error {
	from, err := repb.NewExecutionClient(r.conn).Execute(to.Context(), q)
	return pass(from, err, to.Send)
}

func (r *relay) WaitExecution(q *repb.WaitExecutionRequest, to grpc.ServerStreamingServer[longrunningpb.Operation]) error {
	from, err := repb.NewExecutionClient(r.conn).WaitExecution(to.Context(), q)
	return pass(from, err, to.Send)
}

func (r *relay) GetOperation(ctx context.Context, q *longrunningpb.GetOperationRequest) (*longrunningpb.Operation, error) {
	return call[longrunningpb.Operation](ctx, r.conn, q)
}

func (r *relay) WaitOperation(ctx context.Context, q *longrunningpb.WaitOperationRequest) (*longrunningpb.Operation, error) {
	return call[longrunningpb.Operation](ctx, r.conn, q)
}

func (r *relay) ListOperations(ctx context.Context, q *longrunningpb.ListOperationsRequest) (*longrunningpb.ListOperationsResponse, error) {
	return call[longrunningpb.ListOperationsResponse](ctx, r.conn, q)
}

func (r *relay) CancelOperation(ctx context.Context, q *longrunningpb.CancelOperationRequest) (*emptypb.Empty, error) {
	return call[emptypb.Empty](ctx, r.conn, q)
}

func (r *relay) DeleteOperation(ctx context.Context, q *longrunningpb.DeleteOperationRequest) (*emptypb.Empty, error) {
	return call[emptypb.Empty](ctx, r.conn, q)
}
