package reapi

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"cloud.google.com/go/longrunning/autogen/longrunningpb"
	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	bspb "google.golang.org/genproto/googleapis/bytestream"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"gavel/api/client"
	"gavel/cas"
	"gavel/cas/blake3names"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/machineneeds"
)

// asUser gives a client's sockets to another user, as if that user had made them. It takes root.
func asUser(uid int) grpc.DialOption { return grpc.WithContextDialer(farmtest.DialAs(uid)) }

// reads returns the start of a resource of ByteStream, or "" if the client is told that there is none.
func (r *remote) reads(t *testing.T, resource string) string {
	t.Helper()
	s, err := bspb.NewByteStreamClient(r.conn).Read(t.Context(), &bspb.ReadRequest{ResourceName: resource})
	var part *bspb.ReadResponse
	if err == nil {
		part, err = s.Recv()
	}
	if err != nil && status.Code(err) != codes.NotFound {
		t.Fatalf("reading %s: %v", resource, err)
	}
	return string(part.GetData())
}

func blob(d *repb.Digest) string { return fmt.Sprintf("blobs/%s/%d", d.Hash, d.SizeBytes) }

// Users of a private farm's machine get their own results in every way, and not those of another user.
func TestUsersOfOneMachine(t *testing.T) {
	machineneeds.Root(t)
	for name, flags := range map[string][]string{"verified": nil, "direct": {"--direct"}, "unsampled": {"--verify", "0.0001%"}} {
		t.Run(name, func(t *testing.T) {
			f := farmtest.New(t, append([]string{"--private", "--keyless", "--workers", "4", "--coordinators", "1"}, flags...)...)
			ctx, address, key := t.Context(), f.File().Endpoints[0], filepath.Join(f.Dir, "keys", "local")
			first, second := dial(t, address, asUser(4711)), dial(t, address, asUser(4712))
			const script = "sleep 0.6; echo said; printf secret >out" // too long for a shift
			built, ok := first.script(t, script)
			if !ok {
				return
			}
			id, _, err := pipeline.BuildOf(built.result.ExecutionMetadata.Worker)
			if err != nil {
				t.Fatal(err)
			}
			for resource, want := range map[string]string{blob(built.out()): "secret", fmt.Sprintf("stdout/%x", id): "said\n"} {
				if own, other := first.reads(t, resource), second.reads(t, resource); own != want || other != "" {
					t.Errorf("of %s its user reads %q, and another %q", resource, own, other)
				}
			}
			if name == "direct" { // a busy machine would leave the rebuilds for five minutes
				f.Cli(client.ExitDone, "confirm", "--key", key)
			}
			lookUp := &repb.GetActionResultRequest{ActionDigest: built.action}
			farmtest.Eventually(t, func() bool {
				known, _ := first.results.GetActionResult(ctx, lookUp)
				return string(known.GetStdoutRaw()) == "said\n"
			}, "the cache does not give a user their own result")
			if known, err := second.results.GetActionResult(ctx, lookUp); status.Code(err) != codes.NotFound {
				t.Errorf("without the inputs another user gets %v, %v", known, err)
			}
			if _, err := second.results.UpdateActionResult(ctx, &repb.UpdateActionResultRequest{ActionDigest: built.action, ActionResult: built.result}); err == nil {
				t.Error("another user claims the result")
			}
			if _, err := dial(t, address).results.GetActionResult(ctx, lookUp); (err == nil) != (name != "unsampled") {
				t.Errorf("root asks the cache: %v", err)
			}
			again, ok := second.script(t, script)
			if !ok {
				return
			}
			shared := again.result.ExecutionMetadata.Worker == built.result.ExecutionMetadata.Worker
			if shared != (name != "unsampled") || shared && len(again.result.StdoutRaw) > 0 || second.reads(t, blob(again.out())) != "secret" {
				t.Errorf("with the inputs another user gets %v", again.result)
			}
			if said := f.Cli(client.ExitDone, "logs", fmt.Sprintf("%x", id), "--key", key); !strings.Contains(said, "said") {
				t.Errorf("keys/local reads the log %q", said)
			}
		})
	}
}

// Shifts, direct answers and names by BLAKE3 give a result to its user alone.
func TestUsersInShifts(t *testing.T) {
	machineneeds.Root(t)
	f := farmtest.New(t, "--private", "--keyless", "--direct", "--workers", "4", "--coordinators", "1")
	address := f.File().Endpoints[0]
	first, second := dial(t, address, asUser(4711)), dial(t, address, asUser(4712))
	apart := func(resource, want string) {
		t.Helper()
		if own, other := first.reads(t, resource), second.reads(t, resource); own != want || other != "" {
			t.Errorf("of %s its user reads %q, and another %q", resource, own, other)
		}
	}
	apart(blob(first.direct(t, "printf direct >out").out()), "direct")
	image, _ := f.AddImage("tools", farmtest.Busybox(t, "image "))
	first.inImage(t, image, "blake3", repb.DigestFunction_BLAKE3)
	apart("blobs/blake3/"+blake3names.Of([]byte("image blake3\n")).String(), "image blake3\n")
	f.Cli(client.ExitDone, "confirm", "--key", filepath.Join(f.Dir, "keys", "local"))

	f = farmtest.New(t, "--private", "--keyless", "--workers", "4", "--coordinators", "1")
	address = f.File().Endpoints[0]
	first, second = dial(t, address, asUser(4711)), dial(t, address, asUser(4712))
	const actions = 30
	builds := first.batch(t, "row", actions)
	if len(builds) == actions {
		t.Error("no action was in a shift")
	}
	for id, n := range builds {
		if n > 1 {
			apart("stdout/"+id, "")
		}
	}
	for i := range actions {
		text := fmt.Sprint("row-", i)
		apart(blob(cas.Of([]byte(text)).Proto()), text)
	}

	conn, err := grpc.NewClient(f.Proxy(), asUser(4711), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := repb.NewCapabilitiesClient(conn).GetCapabilities(t.Context(), &repb.GetCapabilitiesRequest{}); status.Code(err) != codes.PermissionDenied {
		t.Errorf("another user calls a proxy: %v", err)
	}
	shared := f.Proxy("--only-me=false")
	dial(t, shared, asUser(4711)).script(t, "printf shared >out")
	for uid, want := range map[int]int{4711: 1, 4712: 0} {
		conn, err := grpc.NewClient(shared, asUser(uid), grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if list, err := longrunningpb.NewOperationsClient(conn).ListOperations(t.Context(), &longrunningpb.ListOperationsRequest{}); err != nil || len(list.Operations) != want {
			t.Errorf("at a proxy user %d lists %v (%v), want %d", uid, list, err, want)
		}
	}
}
