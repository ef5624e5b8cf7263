//go:build linux

package frontend

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"

	"cloud.google.com/go/longrunning/autogen/longrunningpb"
	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	bspb "google.golang.org/genproto/googleapis/bytestream"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"gavel/cas"
	"gavel/cas/server"
	"gavel/cas/visibility"
	"gavel/internal/protocol/assurancepb"
	"gavel/internal/testkit/kvtest"
	"gavel/raftfsm/build"
)

// orderedCache has a result of every action, whose exit code is the number of validators that the caller orders.
type orderedCache struct {
	repb.UnimplementedActionCacheServer
}

func (orderedCache) GetActionResult(ctx context.Context, _ *repb.GetActionResultRequest) (*repb.ActionResult, error) {
	return &repb.ActionResult{ExitCode: int32(assurancepb.OrderOf(ctx).Validators)}, nil
}

// coordinator serves the farm's store and orderedCache, and more.
func (r *rig) coordinator(more func(*grpc.Server)) *grpc.ClientConn {
	accounts := visibility.NewAccounts(kvtest.Open(r.T))
	blobs := server.New(server.Config{
		Instance: server.Instance{Store: r.farm.Store, Access: accounts}, Log: slog.New(slog.DiscardHandler),
		AccountFrom: func(context.Context) ([32]byte, error) { return [32]byte{1}, nil },
	})
	r.Cleanup(func() { blobs.Close() })
	return serve(r.T, func(g *grpc.Server) {
		blobs.Register(g)
		repb.RegisterActionCacheServer(g, orderedCache{})
		more(g)
	})
}

func TestTheProxyPassesBlobsOn(t *testing.T) {
	onFarm(t, func(r *rig) {
		r.conn = serve(r.T, NewProxy(r.coordinator(func(*grpc.Server) {}), r.server).Register)
		ctx, blobs, streams := r.Context(), repb.NewContentAddressableStorageClient(r.conn), bspb.NewByteStreamClient(r.conn)
		root, file := job{Name: "a"}.Blobs()[2], []byte("two parts")
		both, upload := []*repb.Digest{cas.Of(root).Proto(), cas.Of(file).Proto()}, "uploads/1/blobs/"+cas.Of(file).String()
		if gone, err := blobs.FindMissingBlobs(ctx, &repb.FindMissingBlobsRequest{BlobDigests: both}); len(gone.GetMissingBlobDigests()) != 2 {
			r.Fatalf("missing: %v, %v", gone, err)
		}
		check(r.T, errorOf(blobs.BatchUpdateBlobs(ctx, &repb.BatchUpdateBlobsRequest{Requests: []*repb.BatchUpdateBlobsRequest_Request{{Digest: both[0], Data: root}}})))
		write := func(rest []byte) error {
			w, err := streams.Write(ctx)
			check(r.T, err)
			check(r.T, errors.Join(w.Send(&bspb.WriteRequest{ResourceName: upload, Data: file[:3]}), w.Send(&bspb.WriteRequest{WriteOffset: 3, Data: rest, FinishWrite: true})))
			return errorOf(w.CloseAndRecv())
		}
		wantCode(r.T, "wrong content", write([]byte(" wrong")), codes.InvalidArgument)
		check(r.T, write(file[3:]))
		if state, err := streams.QueryWriteStatus(ctx, &bspb.QueryWriteStatusRequest{ResourceName: upload}); !state.GetComplete() {
			r.Errorf("the upload: %v, %v", state, err)
		}
		if got, err := r.stdout(ctx, "blobs/"+cas.Of(file).String(), 0); got != string(file) {
			r.Errorf("read: %q, %v", got, err)
		}
		wantCode(r.T, "a missing blob", errorOf(r.stdout(ctx, "blobs/"+cas.Of(file[1:]).String(), 0)), codes.NotFound)
		if got, err := blobs.BatchReadBlobs(ctx, &repb.BatchReadBlobsRequest{Digests: both[:1]}); err != nil || !slices.Equal(got.Responses[0].Data, root) {
			r.Errorf("batch: %v, %v", got, err)
		}
		if pages, err := all(blobs.GetTree(ctx, &repb.GetTreeRequest{RootDigest: both[0]})); err != nil || len(pages[0].Directories) != 1 {
			r.Errorf("tree: %v, %v", pages, err)
		}
	})
}

func TestTheProxyAsksTheCacheUnderItsOrder(t *testing.T) {
	onFarm(t, func(r *rig) {
		conn := serve(r.T, NewProxy(r.coordinator(func(*grpc.Server) {}), r.server).Register)
		got, err := repb.NewActionCacheClient(conn).GetActionResult(within(r.Context(), "//t"), &repb.GetActionResultRequest{})
		if err != nil || int(got.ExitCode) != r.session.Pipeline.Order().Validators {
			r.Errorf("%v, %v", got, err)
		}
		r.noted("run KIND_CACHED //t")
	})
}

func TestTheProxyOffersExecution(t *testing.T) {
	onFarm(t, func(r *rig) {
		farm := r.coordinator(func(*grpc.Server) {})
		offers, err := repb.NewCapabilitiesClient(serve(r.T, NewProxy(farm, r.server).Register)).GetCapabilities(r.Context(), &repb.GetCapabilitiesRequest{})
		if !offers.GetExecutionCapabilities().GetExecEnabled() {
			r.Errorf("%v, %v", offers, err)
		}
	})
}

func TestTheRelayAddsItsTokenAndNothingOfTheClient(t *testing.T) {
	onFarm(t, func(r *rig) {
		user := build.ID{7}
		r.server.admit = func(ctx context.Context) (*Session, error) {
			md, _ := metadata.FromIncomingContext(ctx)
			if !slices.Equal(md["authorization"], []string{"Bearer secret"}) || !slices.Equal(md[UserHeader], []string{string(user[:])}) {
				return nil, status.Errorf(codes.Unauthenticated, "the headers are %q", md)
			}
			return &r.session, nil
		}
		farm := r.coordinator(r.server.Register)
		r.conn = serve(r.T, func(g *grpc.Server) {
			RegisterRelay(g, farm, func(context.Context) (string, error) { return "secret", nil }, func(context.Context) build.ID { return user }, nil)
		})
		ops, ctx := longrunningpb.NewOperationsClient(r.conn), metadata.AppendToOutgoingContext(within(r.Context(), "//t"), "authorization", "other", UserHeader, "other")
		name, stream := r.begin(ctx, long)
		if m := r.stateOf(ops.GetOperation(ctx, &longrunningpb.GetOperationRequest{Name: name})); m.Stage != repb.ExecutionStage_EXECUTING {
			r.Errorf("the operation is %v", m)
		}
		if list, err := ops.ListOperations(ctx, &longrunningpb.ListOperationsRequest{}); len(list.GetOperations()) != 1 {
			r.Errorf("the list is %v, %v", list, err)
		}
		if op, err := ops.WaitOperation(ctx, &longrunningpb.WaitOperationRequest{Name: name}); !op.GetDone() {
			r.Errorf("waiting ends with %v, %v", op, err)
		}
		r.right(r.end(stream), long.Name)
		r.noted("run KIND_BUILT //t")
		r.right(r.end(r.rejoin(r.Context(), name)), long.Name)
		check(r.T, errorOf(ops.DeleteOperation(ctx, &longrunningpb.DeleteOperationRequest{Name: name})))
		check(r.T, errorOf(repb.NewActionCacheClient(r.conn).GetActionResult(ctx, &repb.GetActionResultRequest{})))
		name, _ = r.begin(ctx, job{Name: "b", Takes: long.Takes})
		check(r.T, errorOf(ops.CancelOperation(ctx, &longrunningpb.CancelOperationRequest{Name: name})))
		if r.cancellations() != 1 {
			r.Error("a cancellation does not reach the farm")
		}
	})
}

func TestTheGuardRefusesRequestsThatCannotBeRead(t *testing.T) {
	onFarm(t, func(r *rig) {
		many := &repb.FindMissingBlobsRequest{BlobDigests: slices.Repeat([]*repb.Digest{{}}, cas.MaxListItems+1)}
		wantCode(r.T, "too many items", errorOf(repb.NewContentAddressableStorageClient(r.conn).FindMissingBlobs(r.Context(), many)), codes.InvalidArgument)
		notText := wrapperspb.Bytes([]byte{0xff}) // the first field of both requests is a text
		wantCode(r.T, "a call", r.conn.Invoke(r.Context(), longrunningpb.Operations_GetOperation_FullMethodName, notText, notText), codes.InvalidArgument)
		stream, err := r.conn.NewStream(r.Context(), &grpc.StreamDesc{ServerStreams: true}, "/google.bytestream.ByteStream/Read")
		check(r.T, err)
		check(r.T, stream.SendMsg(notText))
		wantCode(r.T, "a stream", stream.RecvMsg(notText), codes.InvalidArgument)

		r.server.admit = func(context.Context) (*Session, error) { return nil, errors.New("a fault without a code") }
		wantCode(r.T, "a fault in a call", errorOf(r.ops.ListOperations(r.Context(), &longrunningpb.ListOperationsRequest{})), codes.Internal)
		wantCode(r.T, "a fault in a stream", errorOf(all(r.rejoin(r.Context(), ""), nil)), codes.Internal)
	})
}
