package sim

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
	"gavel/internal/base/retry"
	"gavel/internal/testkit/fakefarm"
	"gavel/internal/testkit/longtest"
	"gavel/sandbox"
)

type job = fakefarm.Job

// jobs is a sandbox that does what the fake farm does with a job, and counts the runs.
type jobs struct {
	mixer
	mu    sync.Mutex
	known map[string]job
	runs  map[string]int
}

// Run implements sandbox.Runner.
func (r *jobs) Run(ctx context.Context, s sandbox.Spec) (sandbox.Result, error) {
	r.mu.Lock()
	j := r.known[s.Argv[1]]
	r.runs[j.Name]++
	r.mu.Unlock()
	if !retry.Pause(ctx, j.Takes) {
		return sandbox.Result{}, ctx.Err()
	}
	if s.Log != nil {
		_, _ = s.Log.Write(fakefarm.Printed(j.Name))
	}
	if s.Stdout != nil {
		_, _ = s.Stdout.Write(fakefarm.Printed(j.Name))
	}
	out := filepath.Join(s.OutputDir, s.Outputs[0])
	err := errors.Join(os.MkdirAll(filepath.Dir(out), 0o755), os.WriteFile(out, []byte(fakefarm.Right(j.Name)), 0o644))
	return sandbox.Result{Status: sandbox.Exited, ExitCode: int(j.Exit), RunNanos: int64(j.Takes)}, err
}

// learn makes jobs known to the workers.
func (r *jobs) learn(all ...job) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, j := range all {
		r.known[j.Name] = j
	}
}

// ran returns how often workers have begun some jobs.
func (r *jobs) ran(all ...job) (runs int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, j := range all {
		runs += r.runs[j.Name]
	}
	return runs
}

// awaitRuns waits until the workers have begun n of some jobs.
func (r *jobs) awaitRuns(t *testing.T, n int, all ...job) {
	t.Helper()
	waits := func(j job) bool { return r.ran(j) == 0 }
	for until := time.Now().Add(time.Minute); len(slices.DeleteFunc(slices.Clone(all), waits)) < n; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(until) {
			t.Errorf("the workers begin fewer than %d jobs", n)
			return
		}
	}
}

// withJobs runs a test on a farm whose workers run jobs. The test must not call t.Fatal, but it may use must.
func withJobs(t *testing.T, accounts, slots int, test func(*testing.T, *sites, *jobs)) {
	longtest.Slow(t)
	if ranApart(t) {
		return
	}
	seed := longtest.Seed(t)
	inBubble(t, func(t *testing.T, dir string) {
		r := &jobs{known: map[string]job{}, runs: map[string]int{}}
		if err := inSites(dir, seed, accounts, r, slots, func(s *sites) { test(t, s, r) }); err != nil {
			t.Error(err)
		}
	})
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// asker has jobs executed as Bazel does. After a broken call it takes its next connection, as a load balancer would.
type asker struct {
	ctx   context.Context
	conns []*grpc.ClientConn
	fresh bool // it skips the cache
}

// asked is a job under way.
type asked struct {
	job
	done     chan struct{}
	response *repb.ExecuteResponse
	err      error
}

// begin asks for jobs side by side.
func (a asker) begin(all ...job) (out []*asked) {
	for _, j := range all {
		one := &asked{job: j, done: make(chan struct{})}
		out = append(out, one)
		go func() {
			defer close(one.done)
			var operation string
			for try := 0; ; try++ {
				one.response, one.err = a.try(a.conns[try%len(a.conns)], j, &operation)
				code := status.Code(one.err)
				if code == codes.NotFound {
					operation = ""
				}
				if code != codes.Unavailable && code != codes.NotFound || try == 30 || !retry.Pause(a.ctx, time.Second/2) {
					return
				}
			}
		}()
	}
	return out
}

// try executes a job, or waits for its operation if that has a name. It checks the output and the log.
func (a asker) try(conn *grpc.ClientConn, j job, operation *string) (*repb.ExecuteResponse, error) {
	ctx, cancel := context.WithCancel(a.ctx)
	defer cancel()
	b, client := &bazel{conn: conn}, repb.NewExecutionClient(conn)
	var stream repb.Execution_ExecuteClient
	var err error
	if *operation != "" {
		stream, err = client.WaitExecution(ctx, &repb.WaitExecutionRequest{Name: *operation})
	} else {
		all := blobs{}
		for _, raw := range j.Blobs() {
			all.add(raw)
		}
		if err = b.upload(ctx, all); err == nil {
			stream, err = client.Execute(ctx, &repb.ExecuteRequest{ActionDigest: cas.Of(j.Blobs()[0]).Proto(), SkipCacheLookup: a.fresh})
		}
	}
	response := new(repb.ExecuteResponse)
	for done := false; !done && err == nil; {
		op, broken := stream.Recv()
		if done, err = op.GetDone(), broken; done {
			*operation, err = "", op.GetResponse().UnmarshalTo(response)
		} else if err == nil {
			*operation = op.Name
		}
	}
	if err == nil {
		err = status.ErrorProto(response.Status)
	}
	if err != nil {
		return nil, err
	}
	r := response.Result
	if r.ExitCode != int32(j.Exit) || len(r.OutputFiles) != 1 || string(r.StdoutRaw) != string(fakefarm.Printed(j.Name)) {
		return nil, fmt.Errorf("a wrong result: %v", r)
	}
	out, err := b.download(ctx, r.OutputFiles[0].Digest)
	if err == nil && string(out) != fakefarm.Right(j.Name) {
		err = fmt.Errorf("a wrong output: %q", out)
	}
	return response, err
}

// answered waits for the right results.
func answered(t *testing.T, who string, all []*asked) {
	t.Helper()
	for _, one := range all {
		<-one.done
		if one.err != nil {
			t.Errorf("%s, %s: %v", who, one.Name, one.err)
		}
	}
}

// series makes n jobs known, and returns them.
func (r *jobs) series(name string, n int, takes time.Duration) (out []job) {
	for i := range n {
		out = append(out, job{Name: fmt.Sprint(name, "-", i), Takes: takes})
	}
	r.learn(out...)
	return out
}
