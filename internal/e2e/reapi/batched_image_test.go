package reapi

import (
	"fmt"
	"strings"
	"testing"

	"cloud.google.com/go/longrunning/autogen/longrunningpb"
	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/proto"

	"gavel/cas"
	"gavel/cas/blake3names"
	"gavel/internal/assurance"
	"gavel/internal/testkit/farmtest"
)

// inImage runs an action that copies the image's file /which, checks its output, and returns where it comes from.
func (r *remote) inImage(t *testing.T, image, name string, function repb.DigestFunction_Value) string {
	t.Helper()
	digest := func(raw []byte) *repb.Digest {
		if function == repb.DigestFunction_BLAKE3 {
			return blake3names.Proto(blake3names.Of(raw))
		}
		return cas.Of(raw).Proto()
	}
	upload := &repb.BatchUpdateBlobsRequest{DigestFunction: function}
	add := func(m proto.Message) *repb.Digest {
		raw, err := proto.Marshal(m)
		if err != nil {
			t.Fatal(err)
		}
		upload.Requests = append(upload.Requests, &repb.BatchUpdateBlobsRequest_Request{Digest: digest(raw), Data: raw})
		return digest(raw)
	}
	action := add(&repb.Action{
		CommandDigest:   add(&repb.Command{OutputPaths: []string{"out"}, Arguments: []string{"/bin/sh", "-c", "(cat /which; echo " + name + ") >out"}}),
		InputRootDigest: add(&repb.Directory{}),
		Platform:        &repb.Platform{Properties: []*repb.Platform_Property{{Name: "container-image", Value: "docker://" + image}}},
	})
	if _, err := r.blobs.BatchUpdateBlobs(t.Context(), upload); err != nil {
		t.Fatal(err)
	}
	var op *longrunningpb.Operation
	s, err := r.execute.Execute(t.Context(), &repb.ExecuteRequest{ActionDigest: action, DigestFunction: function})
	for err == nil && !op.GetDone() {
		op, err = s.Recv()
	}
	answer := new(repb.ExecuteResponse)
	if err == nil {
		err = op.GetResponse().UnmarshalTo(answer)
	}
	if out := answer.Result.GetOutputFiles(); err != nil || len(out) != 1 || !proto.Equal(out[0].Digest, digest([]byte("image "+name+"\n"))) {
		t.Fatalf("%s: %v, %v", name, answer, err)
	}
	return answer.Result.ExecutionMetadata.GetWorker()
}

// An action runs in its image whichever way it takes. The terms once lacked the image's bytes, so that the farm
// refused every such action.
func TestEveryWayRunsInTheImage(t *testing.T) {
	t.Run("private", func(t *testing.T) {
		f := farmtest.New(t, "--private", "--direct", "--workers", "4", "--coordinators", "1")
		image, _ := f.AddImage("tools", farmtest.Busybox(t, "image "))
		r := dial(t, f.File().Endpoints[0])
		r.inImage(t, image, "early", repb.DigestFunction_SHA256)
		n := 0
		farmtest.Eventually(t, func() bool {
			n++
			return strings.HasPrefix(r.inImage(t, image, fmt.Sprint("direct-", n), repb.DigestFunction_SHA256), directly)
		}, "an action in an image gets no direct answer")
		r.inImage(t, image, "blake3", repb.DigestFunction_BLAKE3)
		f.Cli(0, "confirm", "--key", f.Dir+"/keys/local")
		dial(t, f.Proxy()).inImage(t, image, "another-account", repb.DigestFunction_SHA256)
		f.Inquirer("local", 0).Producer(hashOf("image blake3\n")) // it waits until the build has settled
		if _, listed := f.Recalled("--image", "tools")[hashOf("image blake3\n")]; !listed {
			t.Error("the recall of the image lacks a file of a client with BLAKE3")
		}
	})
	t.Run("priced", func(t *testing.T) {
		f := farmtest.New(t, "--coordinators", "1")
		image, _ := f.AddImage("tools", farmtest.Busybox(t, "image "))
		r := dial(t, f.Proxy())
		r.inImage(t, image, "priced", repb.DigestFunction_SHA256)
		r.inImage(t, image, "priced-blake3", repb.DigestFunction_BLAKE3)
		if p := f.Inquirer("requester", 0).Producer(hashOf("image priced-blake3\n")); !p.Own || p.Assurance.Image != image {
			t.Errorf("a file that the proxy has ordered was made by %+v", p)
		}
		f.Cli(0, "pool", "create", "slow", "--lane", "batch", "--reserve", "3", "--epoch", "30m")
		dial(t, f.Proxy("--pool", "slow")).inImage(t, image, "unpaid", repb.DigestFunction_SHA256)
		impatient := f.Inquirer("requester", 0)
		impatient.Farm.Timeout = 0
		if p := impatient.Producer(hashOf("image unpaid\n")); !p.Own || p.Assurance.Verdict != assurance.Pending {
			t.Errorf("a file whose build waits for the end of its epoch was made by %+v", p)
		}
	})
}
