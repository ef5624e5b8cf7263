package frontend

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"cloud.google.com/go/longrunning/autogen/longrunningpb"
	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/reapi/pipeline"
)

func FuzzOperationNames(f *testing.F) {
	for _, n := range []named{{}, {instance: "a/b", blake3: true}, {instance: "stdout", apart: "X"}, {instance: "/"}} {
		n.action = cas.Of([]byte("a"))
		if back, err := actionOf(n.operation()); back != n || err != nil {
			f.Errorf("%q is read as %v, %v", n.operation(), back, err)
		}
		f.Add(n.operation())
	}
	f.Fuzz(func(t *testing.T, name string) {
		if n, err := actionOf(name); err == nil && (n.operation() != name || reservedIn(n.instance) != "") {
			t.Errorf("%q is read as %v", name, n)
		}
	})
}

func TestStreamsAreToldFromBlobs(t *testing.T) {
	for name, want := range map[string]bool{"stdout/ab": true, "a/b/stdout/ab": true, "stdout/blobs/ab/1": false, "blobs/stdout/1": false, "mystdout/ab": false, "": false} {
		if IsStdout(name) != want {
			t.Errorf("%q: want %v", name, want)
		}
	}
}

// submit sends a request, and returns the name of its operation when that waits for the farm.
func (r *rig) submit(q *repb.ExecuteRequest) (string, execution) {
	r.Helper()
	stream, err := repb.NewExecutionClient(r.conn).Execute(r.Context(), q)
	check(r.T, err)
	op, err := stream.Recv()
	check(r.T, err)
	synctest.Wait()
	return op.Name, stream
}

// watched is a pipeline that notes its actions, and holds them before the cache until its gate is closed.
type watched struct {
	Pipeline
	gate    chan struct{}
	mu      sync.Mutex
	actions []pipeline.Action
}

func (w *watched) Execute(ctx context.Context, a pipeline.Action) (pipeline.Answer, error) {
	w.mu.Lock()
	w.actions = append(w.actions, a)
	w.mu.Unlock()
	<-w.gate
	return w.Pipeline.Execute(ctx, a)
}

func (r *rig) watch() *watched {
	w := &watched{Pipeline: r.session.Pipeline, gate: make(chan struct{})}
	r.session.Pipeline = w
	return w
}

func TestInstancesAreApart(t *testing.T) {
	onFarm(t, func(r *rig) {
		w, d := r.watch(), r.farm.Upload(job{Name: "a", Takes: time.Minute}).Proto()
		close(w.gate)
		plain, _ := r.submit(&repb.ExecuteRequest{ActionDigest: d})
		name, stream := r.submit(&repb.ExecuteRequest{ActionDigest: d, InstanceName: "p/q"})
		time.Sleep(30 * time.Second)
		if live := r.state(r.Context(), name).StdoutStreamName; name != "p/q/"+plain || !strings.HasPrefix(live, "p/q/stdout/") {
			r.Errorf("the operation is %q, its stream %q", name, live)
		}
		for asked, want := range map[string]int{"": 2, "operations": 1, "p/q": 1, "p/q/operations": 1, "p": 0} {
			if list, err := r.ops.ListOperations(r.Context(), &longrunningpb.ListOperationsRequest{Name: asked}); len(list.GetOperations()) != want {
				r.Errorf("%q lists %d operations, want %d: %v", asked, len(list.GetOperations()), want, err)
			}
		}
		r.right(r.end(stream), "a")
		r.right(r.end(r.rejoin(r.Context(), "other/"+plain)), "a")
		if len(w.actions) != 3 || w.actions[1].Instance != "p/q" || w.actions[2].Instance != "other" {
			r.Errorf("the pipeline got %v", w.actions)
		}
		for _, bad := range []string{"a/blobs", "operations/a", api.ImagesInstance, strings.Repeat("a", maxInstanceBytes+1)} {
			wantCode(r.T, bad, errorOf(all(repb.NewExecutionClient(r.conn).Execute(r.Context(), &repb.ExecuteRequest{ActionDigest: d, InstanceName: bad}))), codes.InvalidArgument)
		}
	})
}

func TestWhichRequestsShareAnExecution(t *testing.T) {
	for _, c := range []struct {
		noCache, firstSkips, secondSkips bool
		builds                           int
	}{{builds: 1}, {firstSkips: true, builds: 1}, {firstSkips: true, secondSkips: true, builds: 1}, {secondSkips: true, builds: 1}, {noCache: true, builds: 2}} {
		onFarm(t, func(r *rig) {
			d := r.farm.Upload(job{Name: "a", Takes: time.Minute, NoCache: c.noCache}).Proto()
			one, first := r.submit(&repb.ExecuteRequest{ActionDigest: d, SkipCacheLookup: c.firstSkips})
			two, second := r.submit(&repb.ExecuteRequest{ActionDigest: d, SkipCacheLookup: c.secondSkips})
			for _, stream := range []execution{r.rejoin(r.Context(), two), first, second} {
				r.right(r.end(stream), "a")
			}
			if got := len(r.farm.Builds()); got != c.builds || (one == two) != (got == 1) {
				r.Errorf("%+v: %d builds of %q and %q", c, got, one, two)
			}
			wantCode(r.T, "one that ran apart and is forgotten", errorOf(all(r.rejoin(r.Context(), one+apartMark+"X"), nil)), codes.NotFound)
		})
	}
}

func TestSkippingTheCacheSharesNoLookUp(t *testing.T) {
	onFarm(t, func(r *rig) {
		r.run(r.Context(), long)
		w, d := r.watch(), r.farm.Upload(long).Proto()
		_, looks := r.submit(&repb.ExecuteRequest{ActionDigest: d})
		_, skips := r.submit(&repb.ExecuteRequest{ActionDigest: d, SkipCacheLookup: true})
		close(w.gate)
		if !r.end(looks).CachedResult || r.end(skips).CachedResult {
			r.Error("want a cached answer, and then one that is built")
		}
	})
}

// A proxy offers the cache a result with 100,000 outputs in one request. No other kind of request may be that large.
func TestOnlyListsOfBlobsMayBeLarge(t *testing.T) {
	conn := serve(t, func(g *grpc.Server) {
		repb.RegisterActionCacheServer(g, repb.UnimplementedActionCacheServer{})
		gavelv1.RegisterFarmServer(g, gavelv1.UnimplementedFarmServer{})
	})
	result := &repb.ActionResult{OutputFiles: slices.Repeat([]*repb.OutputFile{{Path: strings.Repeat("p", 100), Digest: cas.Empty.Proto()}}, 100_000)}
	wantCode(t, "a result", errorOf(repb.NewActionCacheClient(conn).UpdateActionResult(t.Context(), &repb.UpdateActionResultRequest{ActionResult: result})), codes.Unimplemented)
	large := &gavelv1.RenameRequest{Result: make([]byte, api.MaxMessageBytes)}
	wantCode(t, "a name by BLAKE3", errorOf(gavelv1.NewFarmClient(conn).Rename(t.Context(), large)), codes.Unimplemented)
	wantCode(t, "Info", conn.Invoke(t.Context(), gavelv1.Farm_Info_FullMethodName, large, new(gavelv1.InfoResponse)), codes.ResourceExhausted)
}
