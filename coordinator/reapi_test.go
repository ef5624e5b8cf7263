package coordinator

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"cloud.google.com/go/longrunning/autogen/longrunningpb"
	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	bspb "google.golang.org/genproto/googleapis/bytestream"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"gavel/cas"
	"gavel/internal/testkit/longtest"
)

// keyless is a client of REAPI on the coordinators' machine, which has no key.
type keyless struct {
	t       *testing.T
	execute repb.ExecutionClient
	ops     longrunningpb.OperationsClient
	results repb.ActionCacheClient
	blobs   repb.ContentAddressableStorageClient
	streams bspb.ByteStreamClient
}

func newRemote(t *testing.T, address string, options ...grpc.DialOption) *keyless {
	t.Helper()
	conn, err := grpc.NewClient(address, append(options, grpc.WithTransportCredentials(insecure.NewCredentials()))...)
	check(t, err)
	t.Cleanup(func() { check(t, conn.Close()) })
	return &keyless{t, repb.NewExecutionClient(conn), longrunningpb.NewOperationsClient(conn), repb.NewActionCacheClient(conn),
		repb.NewContentAddressableStorageClient(conn), bspb.NewByteStreamClient(conn)}
}

// put uploads a message and returns its digest.
func (r *keyless) put(m proto.Message) *repb.Digest {
	r.t.Helper()
	raw, err := proto.Marshal(m)
	check(r.t, err)
	d := cas.Of(raw).Proto()
	a, err := r.blobs.BatchUpdateBlobs(r.t.Context(), &repb.BatchUpdateBlobsRequest{Requests: []*repb.BatchUpdateBlobsRequest_Request{{Digest: d, Data: raw}}})
	check(r.t, err)
	if code := codes.Code(a.Responses[0].Status.GetCode()); code != codes.OK {
		r.t.Fatalf("uploading: %v", a.Responses[0].Status)
	}
	return d
}

// run executes an action and returns how it ended.
func (r *keyless) run(d *repb.Digest) (*repb.ExecuteResponse, error) {
	ctx, cancel := context.WithTimeout(r.t.Context(), 20*time.Second)
	defer cancel()
	stream, err := r.execute.Execute(ctx, &repb.ExecuteRequest{ActionDigest: d})
	for err == nil {
		var op *longrunningpb.Operation
		if op, err = stream.Recv(); err == nil && op.Done {
			answer := new(repb.ExecuteResponse)
			return answer, op.GetResponse().UnmarshalTo(answer)
		}
	}
	return nil, err
}

// What a client of the Remote Execution API gets wrong is answered with the status that REAPI has
// for it, by every method.
func TestRemoteExecutionRefusesWhatIsWrong(t *testing.T) {
	c := newCluster(t, 1)
	c.start(0)
	c.ready(0)
	r := newRemote(t, c.configs[0].self().Address)
	ctx := t.Context()
	short, blake := &repb.Digest{Hash: "12", SizeBytes: 1}, repb.DigestFunction_MD5
	absent, huge := cas.Of([]byte("absent")).Proto(), &repb.Digest{Hash: strings.Repeat("a", 64), SizeBytes: 1 << 60}
	last := func(_ any, err error) error { return err }
	stream := func(s grpc.ServerStreamingClient[bspb.ReadResponse], err error) error {
		if err == nil {
			_, err = s.Recv()
		}
		return err
	}
	waited := func(name string) error {
		s, err := r.execute.WaitExecution(ctx, &repb.WaitExecutionRequest{Name: name})
		if err == nil {
			_, err = s.Recv()
		}
		return err
	}
	written := func(first *bspb.WriteRequest) error {
		s, err := r.streams.Write(ctx)
		check(t, err)
		if err := s.Send(first); err != nil && !errors.Is(err, io.EOF) {
			t.Error(err)
		}
		_, err = s.CloseAndRecv()
		return err
	}
	tree := func(q *repb.GetTreeRequest) error {
		s, err := r.blobs.GetTree(ctx, q)
		if err == nil {
			_, err = s.Recv()
		}
		return err
	}
	many := make([]*repb.Digest, 2*cas.MaxMissingDigests+1)
	for i := range many {
		many[i] = absent
	}
	for name, c := range map[string]struct {
		want codes.Code
		got  error
	}{
		"Execute, no digest":               {codes.InvalidArgument, last(r.run(nil))},
		"Execute, short digest":            {codes.InvalidArgument, last(r.run(short))},
		"WaitExecution, unknown name":      {codes.NotFound, waited("operations/12")},
		"GetOperation":                     {codes.NotFound, last(r.ops.GetOperation(ctx, &longrunningpb.GetOperationRequest{Name: "x"}))},
		"CancelOperation":                  {codes.NotFound, last(r.ops.CancelOperation(ctx, &longrunningpb.CancelOperationRequest{Name: "x"}))},
		"DeleteOperation":                  {codes.NotFound, last(r.ops.DeleteOperation(ctx, &longrunningpb.DeleteOperationRequest{}))},
		"WaitOperation":                    {codes.NotFound, last(r.ops.WaitOperation(ctx, &longrunningpb.WaitOperationRequest{Name: "operations/", Timeout: durationpb.New(-1)}))},
		"GetActionResult, unknown":         {codes.NotFound, last(r.results.GetActionResult(ctx, &repb.GetActionResultRequest{ActionDigest: absent}))},
		"GetActionResult, no digest":       {codes.InvalidArgument, last(r.results.GetActionResult(ctx, &repb.GetActionResultRequest{}))},
		"GetActionResult, other function":  {codes.InvalidArgument, last(r.results.GetActionResult(ctx, &repb.GetActionResultRequest{ActionDigest: absent, DigestFunction: blake}))},
		"UpdateActionResult, no digest":    {codes.InvalidArgument, last(r.results.UpdateActionResult(ctx, &repb.UpdateActionResultRequest{ActionResult: &repb.ActionResult{}}))},
		"FindMissingBlobs, short digest":   {codes.InvalidArgument, last(r.blobs.FindMissingBlobs(ctx, &repb.FindMissingBlobsRequest{BlobDigests: []*repb.Digest{short}}))},
		"FindMissingBlobs, too many":       {codes.InvalidArgument, last(r.blobs.FindMissingBlobs(ctx, &repb.FindMissingBlobsRequest{BlobDigests: many}))},
		"BatchReadBlobs, too large":        {codes.InvalidArgument, last(r.blobs.BatchReadBlobs(ctx, &repb.BatchReadBlobsRequest{Digests: []*repb.Digest{huge}}))},
		"BatchUpdateBlobs, other function": {codes.InvalidArgument, last(r.blobs.BatchUpdateBlobs(ctx, &repb.BatchUpdateBlobsRequest{DigestFunction: blake}))},
		"GetTree, no root":                 {codes.InvalidArgument, tree(&repb.GetTreeRequest{})},
		"GetTree, absent":                  {codes.NotFound, tree(&repb.GetTreeRequest{RootDigest: absent})},
		"Read, no name":                    {codes.InvalidArgument, stream(r.streams.Read(ctx, &bspb.ReadRequest{ResourceName: "x"}))},
		"Read, output of nothing":          {codes.NotFound, stream(r.streams.Read(ctx, &bspb.ReadRequest{ResourceName: "stdout/x"}))},
		"Read, absent":                     {codes.NotFound, stream(r.streams.Read(ctx, &bspb.ReadRequest{ResourceName: "blobs/" + absent.Hash + "/6"}))},
		"Write, no name":                   {codes.InvalidArgument, written(&bspb.WriteRequest{})},
		"Write, other bytes":               {codes.InvalidArgument, written(&bspb.WriteRequest{ResourceName: "uploads/u/blobs/" + absent.Hash + "/6", Data: []byte("others"), FinishWrite: true})},
		"QueryWriteStatus":                 {codes.InvalidArgument, last(r.streams.QueryWriteStatus(ctx, &bspb.QueryWriteStatusRequest{ResourceName: "x"}))},
		"a message that is too large":      {codes.ResourceExhausted, last(r.blobs.BatchUpdateBlobs(ctx, &repb.BatchUpdateBlobsRequest{Requests: []*repb.BatchUpdateBlobsRequest_Request{{Digest: absent, Data: bytes.Repeat([]byte("x"), 32<<20)}}}))},
	} {
		if got := status.Code(c.got); got != c.want {
			t.Errorf("%s: %v, want %v: %v", name, got, c.want, c.got)
		}
	}
}

// An action that cannot be executed is answered by an operation that says why, and what the client
// must upload is named as REAPI wants it.
func TestActionsThatCannotBeExecuted(t *testing.T) {
	longtest.Slow(t)
	c := newCluster(t, 1)
	c.start(0)
	c.ready(0)
	r := newRemote(t, c.configs[0].self().Address)
	command := r.put(&repb.Command{Arguments: []string{"true"}, OutputPaths: []string{"a/b"}})
	gone := cas.Of([]byte("gone")).Proto()
	lacks := func(d *repb.Digest) string { return "blobs/" + d.Hash + "/4" }
	half := r.put(&repb.Directory{Files: []*repb.FileNode{{Name: "f", Digest: gone}}})
	for name, c := range map[string]struct {
		action  *repb.Digest
		want    codes.Code
		missing string
	}{
		"an absent action":    {gone, codes.FailedPrecondition, lacks(gone)},
		"an absent command":   {r.put(&repb.Action{CommandDigest: gone, InputRootDigest: cas.Empty.Proto()}), codes.FailedPrecondition, lacks(gone)},
		"absent inputs":       {r.put(&repb.Action{CommandDigest: command, InputRootDigest: gone}), codes.FailedPrecondition, lacks(gone)},
		"an absent file":      {r.put(&repb.Action{CommandDigest: command, InputRootDigest: half}), codes.FailedPrecondition, lacks(gone)},
		"an empty command":    {r.put(&repb.Action{CommandDigest: r.put(&repb.Command{}), InputRootDigest: cas.Empty.Proto()}), codes.InvalidArgument, ""},
		"no workers to do it": {r.put(&repb.Action{CommandDigest: command, InputRootDigest: cas.Empty.Proto()}), codes.FailedPrecondition, ""},
	} {
		answer, err := r.run(c.action)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		s := status.FromProto(answer.Status)
		if s.Code() != c.want {
			t.Errorf("%s: %v", name, s)
		}
		for _, d := range s.Details() {
			if f, ok := d.(*errdetails.PreconditionFailure); !ok || len(f.Violations) != 1 || f.Violations[0].Type != "MISSING" || f.Violations[0].Subject != c.missing {
				t.Errorf("%s: it wants %v, not %s", name, d, c.missing)
			}
		}
		if (len(s.Details()) > 0) != (c.missing != "") {
			t.Errorf("%s: details %v", name, s.Details())
		}
	}
}
