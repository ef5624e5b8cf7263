package reapi

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"cloud.google.com/go/longrunning/autogen/longrunningpb"
	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/genproto/googleapis/bytestream"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"gavel/internal/testkit/farmtest"
)

// habits are the ways in which clients differ when they move blobs and read answers.
type habits struct {
	instance     string
	zstd         bool  // it compresses what it streams
	streamAbove  int64 // the largest blob that it puts into a batch; 0: any that fits
	batchDigests int   // the most blobs of a batch; 0: any number
	entryBytes   int64 // what it adds to each blob's size when it fills a batch
	metadata     bool  // it fails on a result without execution_metadata
}

// way is how an account reaches the farm.
type way struct{ name, address, token string }

// user is a client of one account.
type user struct {
	habits
	t          *testing.T
	ctx        context.Context
	batchBytes int64
	store      repb.ContentAddressableStorageClient
	streams    bytestream.ByteStreamClient
	cache      repb.ActionCacheClient
	execution  repb.ExecutionClient
}

// connect begins as every client does, with the capabilities.
func connect(t *testing.T, w way, h habits) *user {
	t.Helper()
	conn := must(grpc.NewClient(w.address, grpc.WithTransportCredentials(insecure.NewCredentials())))(t)
	ctx, cancel := context.WithTimeout(t.Context(), farmtest.FarmTimeout)
	t.Cleanup(func() { cancel(); conn.Close() })
	if w.token != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer "+w.token)
	}
	can := must(repb.NewCapabilitiesClient(conn).GetCapabilities(ctx, &repb.GetCapabilitiesRequest{InstanceName: h.instance}))(t)
	// Clients send output_paths from version 2.1 on, and the platform in the action from 2.2 on.
	if can.HighApiVersion.GetMinor() < 2 || !can.ExecutionCapabilities.GetExecEnabled() ||
		!can.CacheCapabilities.GetActionCacheUpdateCapabilities().GetUpdateEnabled() ||
		!slices.Contains(can.CacheCapabilities.GetSupportedCompressors(), repb.Compressor_ZSTD) {
		t.Errorf("the capabilities %s: %v", w.name, can)
	}
	return &user{
		habits: h, t: t, ctx: ctx, batchBytes: can.CacheCapabilities.GetMaxBatchTotalSizeBytes(),
		store: repb.NewContentAddressableStorageClient(conn), streams: bytestream.NewByteStreamClient(conn),
		cache: repb.NewActionCacheClient(conn), execution: repb.NewExecutionClient(conn),
	}
}

// clientAction is an action with the blobs that its client has of it.
type clientAction struct {
	digest *repb.Digest
	blobs  blobs
}

func newJob(a *repb.Action, c *repb.Command, in fileSet) clientAction {
	b := blobs{}
	a.CommandDigest, a.InputRootDigest = b.message(c), b.tree(in)
	return clientAction{b.message(a), b}
}

// platform has the image and more properties, each NAME=VALUE, in order.
func platform(properties ...string) *repb.Platform {
	p := &repb.Platform{}
	for _, s := range slices.Sorted(slices.Values(append(properties, "container-image=docker://"+imageName))) {
		name, value, _ := strings.Cut(s, "=")
		p.Properties = append(p.Properties, &repb.Platform_Property{Name: name, Value: value})
	}
	return p
}

func environment(variables ...string) (env []*repb.Command_EnvironmentVariable) {
	for _, s := range slices.Sorted(slices.Values(variables)) {
		name, value, _ := strings.Cut(s, "=")
		env = append(env, &repb.Command_EnvironmentVariable{Name: name, Value: value})
	}
	return env
}

// lookUp asks the cache before anything is uploaded. It returns nil for a miss.
func (u *user) lookUp(j clientAction) *repb.ActionResult {
	u.t.Helper()
	r, err := u.cache.GetActionResult(u.ctx, &repb.GetActionResultRequest{InstanceName: u.instance, ActionDigest: j.digest})
	if status.Code(err) == codes.NotFound {
		return nil
	}
	return must(r, err)(u.t)
}

func (u *user) hit(j clientAction) *repb.ActionResult {
	u.t.Helper()
	r := u.lookUp(j)
	if r == nil {
		u.t.Fatal("the cache lacks the result")
	}
	return r
}

func (u *user) misses(j clientAction, why string) {
	u.t.Helper()
	if r := u.lookUp(j); r != nil {
		u.t.Errorf("the cache has a result %s: %v", why, r)
	}
}

type operations = grpc.ServerStreamingClient[longrunningpb.Operation]

// start uploads an action and asks for it to be run.
func (u *user) start(ctx context.Context, j clientAction, skipCache bool) operations {
	u.t.Helper()
	u.upload(j.blobs)
	return must(u.execution.Execute(ctx, &repb.ExecuteRequest{InstanceName: u.instance, ActionDigest: j.digest, SkipCacheLookup: skipCache}))(u.t)
}

// answer follows an operation to its end.
func (u *user) answer(stream operations) *repb.ExecuteResponse {
	u.t.Helper()
	for {
		op, err := stream.Recv()
		if err != nil {
			return &repb.ExecuteResponse{Status: status.Convert(err).Proto()}
		}
		if op.Done {
			response := &repb.ExecuteResponse{}
			if err := op.GetResponse().UnmarshalTo(response); err != nil {
				u.t.Fatalf("the operation ended without a response: %v: %v", op, err)
			}
			return response
		}
	}
}

// result wants an operation to end with a command that ran to its end.
func (u *user) result(stream operations) *repb.ActionResult {
	u.t.Helper()
	response := u.answer(stream)
	if response.Status.GetCode() != 0 || response.Result == nil {
		u.t.Fatalf("the farm answers %v", response)
	}
	return response.Result
}

// build looks an action up, which must be new, and has it run.
func (u *user) build(j clientAction) *repb.ActionResult {
	u.t.Helper()
	u.misses(j, "of a new action")
	return u.result(u.start(u.ctx, j, false))
}

func (u *user) stream(raw []byte, d *repb.Digest) string {
	u.t.Helper()
	if len(raw) > 0 {
		return string(raw)
	}
	return u.read(d)
}

// seen is what the user of a client sees of a result.
type seen struct {
	exit           int32
	stdout, stderr string
	outputs        fileSet
}

func (u *user) see(r *repb.ActionResult) seen {
	u.t.Helper()
	if u.metadata && r.ExecutionMetadata == nil {
		u.t.Errorf("a result has no execution_metadata: %v", r)
	}
	return seen{r.ExitCode, u.stream(r.StdoutRaw, r.StdoutDigest), u.stream(r.StderrRaw, r.StderrDigest), u.outputs(r)}
}

func (u *user) sees(r *repb.ActionResult, want seen) {
	u.t.Helper()
	if got := u.see(r); got.exit != want.exit || got.stdout != want.stdout || got.stderr != want.stderr || !maps.Equal(got.outputs, want.outputs) {
		u.t.Errorf("the client sees\n%.1000s\nand should see\n%.1000s", fmt.Sprintf("%#v", got), fmt.Sprintf("%#v", want))
	}
}
