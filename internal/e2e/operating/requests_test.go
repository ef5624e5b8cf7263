package operating

import (
	"fmt"
	"strings"
	"testing"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"

	"gavel/cas"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/httpfakes"
)

// An action with 200 inputs once cost 379 requests, and a sweep wrote an object for each piece of evidence. Later each
// coordinator read every new blob back from the bucket.
func TestAnActionCostsFewRequestsToS3(t *testing.T) {
	t.Parallel()
	const coordinators, actions, inputs = 3, 3, 200
	ctx, bucket := t.Context(), httpfakes.StartS3(t)
	bucket.Faults.Percent, bucket.OneWrite = 30, true
	f := takeApart(farmtest.New(t, "--private", "--coordinators", fmt.Sprint(coordinators), "--workers", "3"), httpfakes.S3Env, "--store", bucket.Store)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	conn, err := grpc.NewClient(f.File().Endpoints[0], grpc.WithTransportCredentials(insecure.NewCredentials()))
	check(err)
	defer conn.Close()
	store, blobs := repb.NewContentAddressableStorageClient(conn), map[cas.Digest][]byte{}
	add := func(raw []byte) *repb.Digest {
		blobs[cas.Of(raw)] = raw
		return cas.Of(raw).Proto()
	}
	message := func(m proto.Message) *repb.Digest {
		raw, err := proto.Marshal(m)
		check(err)
		return add(raw)
	}
	run := func(n int) {
		clear(blobs)
		root := &repb.Directory{}
		for i := range inputs {
			root.Files = append(root.Files, &repb.FileNode{Name: fmt.Sprintf("f%03d", i), Digest: add(fmt.Appendln(nil, "header", i))})
		}
		root.Files = append(root.Files, &repb.FileNode{Name: "source", Digest: add(fmt.Appendln(nil, "source", n))})
		command := &repb.Command{Arguments: []string{"/bin/sh", "-c", fmt.Sprintf("cat f* source >out%d", n)}, OutputPaths: []string{fmt.Sprint("out", n)},
			EnvironmentVariables: []*repb.Command_EnvironmentVariable{{Name: "PATH", Value: "/usr/bin:/bin"}}}
		action, ask, upload := message(&repb.Action{CommandDigest: message(command), InputRootDigest: message(root)}), &repb.FindMissingBlobsRequest{}, &repb.BatchUpdateBlobsRequest{}
		for d := range blobs {
			ask.BlobDigests = append(ask.BlobDigests, d.Proto())
		}
		missing, err := store.FindMissingBlobs(ctx, ask)
		check(err)
		for _, d := range missing.MissingBlobDigests {
			upload.Requests = append(upload.Requests, &repb.BatchUpdateBlobsRequest_Request{Digest: d, Data: blobs[cas.Digest{Hash: d.Hash, Size: d.SizeBytes}]})
		}
		_, err = store.BatchUpdateBlobs(ctx, upload)
		check(err)
		stream, err := repb.NewExecutionClient(conn).Execute(ctx, &repb.ExecuteRequest{ActionDigest: action})
		check(err)
		op, err := stream.Recv()
		for err == nil && !op.Done {
			op, err = stream.Recv()
		}
		check(err)
		answer := new(repb.ExecuteResponse)
		check(op.GetResponse().UnmarshalTo(answer))
		if len(answer.GetResult().GetOutputFiles()) != 1 {
			t.Fatalf("the action has ended as %v", answer)
		}
		read, err := store.BatchReadBlobs(ctx, &repb.BatchReadBlobsRequest{Digests: []*repb.Digest{answer.Result.OutputFiles[0].Digest}})
		check(err)
		if !strings.HasSuffix(string(read.Responses[0].Data), fmt.Sprintln("source", n)) {
			t.Fatalf("the output is %v", read)
		}
	}
	run(0)
	bucket.Requests()
	began := time.Now()
	for n := range actions {
		run(1 + n)
	}
	f.Cli(0, "store", "gc") // it waits until the evidence is indexed
	kinds, sum := bucket.Requests()
	// Probes of the bucket's health follow the clock, and so this machine's load. The listings are those of gc. Only accepted requests count.
	sum -= min(kinds["HEAD blobs"], coordinators*int(time.Since(began)/(2*time.Second))) + kinds["GET list"] + kinds["PUT again"]
	sum -= min(kinds["GET farm"], 2*coordinators) // for gc, each coordinator reads the owner's mark before it sweeps and before it reports
	t.Logf("%d actions: %v", actions, kinds)
	if sum > 10*actions {
		t.Errorf("%d actions have cost %d requests, want at most 10 each", actions, sum)
	}

	bucket.Age(2 * time.Hour)
	f.Cli(0, "store", "gc")
	kinds, _ = bucket.Requests()
	for kind := range kinds {
		if strings.HasPrefix(kind, "PUT") || strings.HasPrefix(kind, "DELETE") {
			t.Errorf("the sweep of an idle farm has made the requests %v", kinds)
		}
	}
}
