package reapi

import (
	"context"
	"encoding/hex"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"cloud.google.com/go/longrunning/autogen/longrunningpb"
	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"

	"gavel/api/client"
	"gavel/cas"
	"gavel/internal/farmdir"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/publictool"
	"gavel/verify/attest"
	"gavel/verify/dossier"
)

// remote is a client of the Remote Execution API.
type remote struct {
	conn    *grpc.ClientConn
	blobs   repb.ContentAddressableStorageClient
	execute repb.ExecutionClient
	results repb.ActionCacheClient
	root    *repb.Digest
}

func dial(t *testing.T, address string, options ...grpc.DialOption) *remote {
	t.Helper()
	conn, err := grpc.NewClient(address, append(options, grpc.WithTransportCredentials(insecure.NewCredentials()))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	r := &remote{conn: conn, blobs: repb.NewContentAddressableStorageClient(conn), execute: repb.NewExecutionClient(conn), results: repb.NewActionCacheClient(conn)}
	if r.root, err = r.put(t.Context(), &repb.Directory{}); err != nil {
		t.Fatal(err)
	}
	return r
}

func (r *remote) put(ctx context.Context, m proto.Message) (*repb.Digest, error) {
	raw, err := proto.Marshal(m)
	if err != nil {
		return nil, err
	}
	d := cas.Of(raw).Proto()
	_, err = r.blobs.BatchUpdateBlobs(ctx, &repb.BatchUpdateBlobsRequest{Requests: []*repb.BatchUpdateBlobsRequest_Request{{Digest: d, Data: raw}}})
	return d, err
}

// action uploads an action that writes its name to a file, prints it, and ends with a code.
func (r *remote) action(ctx context.Context, name string, code int) (*repb.Digest, error) {
	command, err := r.put(ctx, &repb.Command{OutputPaths: []string{"out"}, Arguments: []string{"/bin/sh", "-c", fmt.Sprintf("printf %s >out; echo said %s; exit %d", name, name, code)}})
	if err != nil {
		return nil, err
	}
	return r.put(ctx, &repb.Action{CommandDigest: command, InputRootDigest: r.root})
}

func (r *remote) run(ctx context.Context, d *repb.Digest) (*repb.ExecuteResponse, error) {
	s, err := r.execute.Execute(ctx, &repb.ExecuteRequest{ActionDigest: d})
	for err == nil {
		var op *longrunningpb.Operation
		if op, err = s.Recv(); err == nil && op.Done {
			answer := new(repb.ExecuteResponse)
			return answer, op.GetResponse().UnmarshalTo(answer)
		}
	}
	return nil, err
}

// batch has the farm execute n actions at once, checks every answer, and returns the builds with
// the number of actions that each had.
func (r *remote) batch(t *testing.T, name string, n int) map[string]int {
	t.Helper()
	return r.batchWith(t, name, n, func() {})
}

// batchWith is batch, and calls uploaded between each action's upload and its execution.
func (r *remote) batchWith(t *testing.T, name string, n int, uploaded func()) map[string]int {
	t.Helper()
	var mu sync.Mutex
	builds := map[string]int{}
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() {
			own, code := fmt.Sprintf("%s-%d", name, i), 0
			if i%17 == 5 {
				code = 3
			}
			d, err := r.action(t.Context(), own, code)
			uploaded()
			if err != nil {
				t.Errorf("%s: %v", own, err)
				return
			}
			a, err := r.run(t.Context(), d)
			if err != nil || a.Status.GetCode() != 0 {
				t.Errorf("%s: %v %v", own, err, a.GetStatus())
				return
			}
			out := a.Result.OutputFiles
			if a.Result.ExitCode != int32(code) || len(out) != 1 || out[0].Digest.Hash != cas.Of([]byte(own)).Hash || string(a.Result.StdoutRaw) != "said "+own+"\n" {
				t.Errorf("%s: %v", own, a.Result)
			}
			id, _, err := pipeline.BuildOf(a.Result.ExecutionMetadata.GetWorker())
			if err != nil {
				t.Errorf("%s: %v", own, err)
			}
			known, err := r.results.GetActionResult(t.Context(), &repb.GetActionResultRequest{ActionDigest: d})
			if code == 0 && (err != nil || len(known.OutputFiles) != 1) || code != 0 && err == nil {
				t.Errorf("%s, which ended with %d, is in the cache as %v: %v", own, code, known, err)
			}
			mu.Lock()
			builds[hex.EncodeToString(id[:])]++
			mu.Unlock()
		})
	}
	all.Wait()
	return builds
}

// A worker that forges an action of a shift is found out, and every client gets the right result.
func TestAForgerInAShift(t *testing.T) {
	f := farmtest.New(t, "--private", "--workers", "8", "--coordinators", "3", "--misbehave", "8=forge")
	r := dial(t, f.File().Endpoints[0])
	key := filepath.Join(f.Dir, "keys", "local")
	settled := 0
	var caught *client.Report
	// The forger is the first of eight to build a shift with chance 1/8: of sixty shifts, all but one
	// time in 3000 it builds one.
	for round := 0; caught == nil && round < 20; round++ {
		f.Cli(client.ExitDone, "worker", "reinstate", "worker-8") // it may have been caught in a build of one action
		builds := r.batch(t, fmt.Sprint("a", round), 200)
		if t.Failed() {
			return
		}
		settled += len(builds)
		maximum := 0
		for id, n := range builds {
			maximum = max(maximum, n)
			report := new(client.Report)
			f.Ask(report, "status", id, "--key", key)
			if n > 1 && report.Winner == "worker-8" {
				caught = report
			}
		}
		if round > 0 && maximum < 10 {
			t.Errorf("200 actions were %d builds, of which the largest had %d", len(builds), maximum)
		}
	}
	if caught == nil {
		t.Fatalf("worker-8 never built any of %d shifts", settled)
	}
	// Everybody who built the shift again had the delivered result, and the forger had not.
	if caught.Verdict != "judged" || len(caught.Panel) == 0 || slices.ContainsFunc(slices.Concat(caught.Validators, caught.Panel), func(s client.Seat) bool { return !s.Agreed }) {
		t.Errorf("the forger's shift ended %s: %+v", caught.Verdict, caught)
	}
	f.Audits()

	// One output of a shift is checked like any other, offline.
	good, _ := rowFiles(t, f, caught.Build)
	bundle := filepath.Join(f.Dir, "attestations", caught.Build, "summary.sigstore.json")
	if code, text, stderr := farmtest.Call(t.Context(), "verify", bundle, good, "--farm", f.Dir); code != client.ExitDone {
		t.Errorf("gavel verify: %d %s%s", code, text, stderr)
	}
	dir := farmdir.Dir(f.Dir).Attestations(caught.Build)
	summary := publictool.SignedBundle{Path: filepath.Join(dir, dossier.FileSummary), Key: filepath.Join(dir, dossier.FileClusterKey), Predicate: attest.PredicateVSA}
	if root := filepath.Join(dir, dossier.FileTrustedRoot); !publictool.CosignTakes(t, root, summary, good) || publictool.CosignTakes(t, root, summary, bundle) {
		t.Error("cosign does not tell an output of a shift from another file")
	}
	if !strings.Contains(f.Cli(client.ExitDone, "logs", caught.Build, "--key", key), "said ") {
		t.Error("the shift's log does not have what its actions printed")
	}
}
