package up

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/farmdir"
	"gavel/internal/farmdir/newfarm"
	"gavel/internal/node/supervisor"
	"gavel/internal/testkit/farmfiles"
)

func TestParseMisbehave(t *testing.T) {
	got, err := parseMisbehave([]string{"8=forge", "1=lazy"})
	if err != nil || len(got) != 2 || got[8] != "forge" || got[1] != "lazy" {
		t.Errorf("got %v, %v", got, err)
	}
	for _, bad := range []string{"forge", "8", "8=", "=forge", "x=forge"} {
		if _, err := parseMisbehave([]string{bad}); err == nil {
			t.Errorf("%q was taken", bad)
		}
	}
	if _, err := parseMisbehave([]string{"1=lazy", "1=copy"}); err == nil {
		t.Error("a worker misbehaves in two ways")
	}
}

// A farm of two coordinators stops as soon as one of them does. Whoever asks for two is told
// this once.
func TestEvenCoordinators(t *testing.T) {
	for n, want := range map[int]string{1: "", 2: "with 2 it survives the loss of as many as with 1, which is 0", 3: "", 4: "with 4 it survives the loss of as many as with 3, which is 1"} {
		s, said := &newfarm.Settings{Coordinators: n, Workers: 1, Sandbox: "docker", Listen: "127.0.0.1:0"}, ""
		say := func(format string, args ...any) { said += fmt.Sprintf(format+"\n", args...) }
		dir := farmdir.Dir(t.TempDir())
		for range 2 {
			f, err := openFarm(t.Context(), dir, s, func(string) bool { return false }, say)
			if err != nil {
				t.Fatal(err)
			}
			f.Stop()
		}
		if !strings.Contains(said, want) || strings.Count(said, "\n") != min(len(want), 1) {
			t.Errorf("%d coordinators: it says %q, want %q", n, said, want)
		}
	}
}

// A worker that takes no new work is there all the same. One that the farm cannot reach is not, nor
// is one of another pool.
func TestReadyWithWorkersThatTakeNoWork(t *testing.T) {
	f := &upFarm{settings: &newfarm.Settings{Workers: 2}}
	idle, draining := &gavelv1.Worker{Pool: newfarm.PoolName}, &gavelv1.Worker{Pool: newfarm.PoolName, Draining: true}
	if !f.allIn([]*gavelv1.Worker{idle, draining}) {
		t.Error("the farm is never ready while a worker is drained")
	}
	for _, other := range []*gavelv1.Worker{{Pool: newfarm.PoolName, Absent: true}, {Pool: "another"}} {
		if f.allIn([]*gavelv1.Worker{idle, other}) {
			t.Errorf("the farm is ready without a worker that is to come: %v", other)
		}
	}
}

// joiningFarm gets one more worker before each answer, until it has three.
type joiningFarm struct {
	gavelv1.FarmClient
	workers []*gavelv1.Worker
}

func (f *joiningFarm) Self(context.Context, *gavelv1.SelfRequest, ...grpc.CallOption) (*gavelv1.SelfResponse, error) {
	return &gavelv1.SelfResponse{Admission: "member"}, nil
}

func (f *joiningFarm) join() {
	if len(f.workers) < 3 {
		f.workers = append(f.workers, &gavelv1.Worker{Pool: newfarm.PoolName})
	}
}

func (f *joiningFarm) Workers(context.Context, *gavelv1.WorkersRequest, ...grpc.CallOption) (*gavelv1.WorkersResponse, error) {
	f.join()
	return &gavelv1.WorkersResponse{Workers: f.workers}, nil
}

func (f *joiningFarm) Info(context.Context, *gavelv1.InfoRequest, ...grpc.CallOption) (*gavelv1.InfoResponse, error) {
	f.join()
	return &gavelv1.InfoResponse{Ready: true, Pools: []*gavelv1.Pool{{Name: newfarm.PoolName, Domains: uint32(len(f.workers))}}}, nil
}

// The last worker once came between two questions, and gavel up said that the farm had too few.
func TestReadyCountsTheLastWorker(t *testing.T) {
	for before := range 2 {
		f, farm := &upFarm{settings: &newfarm.Settings{Workers: 3}}, new(joiningFarm)
		for range before {
			farm.join()
		}
		for !f.isReady(t.Context(), farm) {
		}
		if f.pool.Domains != 3 {
			t.Errorf("the farm is ready with %d of 3 workers", f.pool.Domains)
		}
	}
}

// restartedFarm lists all of its workers at once. The last one takes work only after it has registered again.
type restartedFarm struct {
	joiningFarm
	registered chan struct{}
}

func (f *restartedFarm) Info(context.Context, *gavelv1.InfoRequest, ...grpc.CallOption) (*gavelv1.InfoResponse, error) {
	pool := &gavelv1.Pool{Name: newfarm.PoolName, Domains: 3}
	select {
	case <-f.registered:
	default:
		pool.Domains--
		close(f.registered)
	}
	return &gavelv1.InfoResponse{Ready: true, Pools: []*gavelv1.Pool{pool}}, nil
}

// A restarted farm of 3 workers said that it had 2, and that it would refuse usual builds.
func TestARestartCountsTheWorkersAfterTheyAreBack(t *testing.T) {
	farm := &restartedFarm{registered: make(chan struct{})}
	last := &supervisor.Process{Spec: supervisor.Spec{Node: farmdir.Node{Role: "worker"}}, Ready: farm.registered}
	f := &upFarm{settings: &newfarm.Settings{Workers: 3}, Supervisor: supervisor.Supervisor{Nodes: []*supervisor.Process{last}}}
	if err := f.awaitFarm(t.Context(), farm); err != nil || f.pool.Domains != 3 {
		t.Errorf("the farm is ready with %d of 3 workers: %v", f.pool.GetDomains(), err)
	}
}

// With HTTPS_PROXY and an address that is not loopback, gavel up waited for its own coordinators without a word.
func TestTheFarmsDirectoryIsReachedWithoutAProxy(t *testing.T) {
	dir := farmfiles.New(t, t.TempDir())
	var own, copied api.Options
	if err := errors.Join(dir.Trust(&own), os.Remove(dir.Settings()), dir.Trust(&copied)); err != nil || !own.NoProxy || copied.NoProxy {
		t.Errorf("NoProxy is %v with the nodes' settings, and %v without them: %v", own.NoProxy, copied.NoProxy, err)
	}
}
