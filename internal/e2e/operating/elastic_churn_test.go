package operating

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/retry"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/longtest"
	"gavel/raftfsm/build"
)

var (
	passing = flag.Int("workers", 5, "processes that come and go in TestChurn")
	atOnce  = flag.Int("at-once", 4, "of them at one time")
	quiet   = flag.Bool("quiet", false, "the machine is quiet: also kill workers, and hold waits and memory to their limits")
)

const (
	// spareHeap is what the coordinator's heap may grow by, and heapOfBuild what each settled build may add to that.
	spareHeap, heapOfBuild = 4 << 20, 32 << 10
	spareGoroutines        = 10
)

// TestChurn stops workers while one build follows the other. For make churn it kills every third one.
func TestChurn(t *testing.T) {
	longtest.Long(t)
	t.Parallel()
	life := 100 * time.Millisecond
	if *quiet {
		life = time.Second
	}
	f, dir, seed := newFleet(t, *atOnce, time.Second), t.TempDir(), longtest.Seed(t)
	memory := func() (heap, goroutines int) {
		f.get("/debug/pprof/heap?gc=1") // the second collection empties the pools of buffers
		return f.figure("/debug/pprof/heap?gc=1&debug=1", "# HeapAlloc ="), f.figure("/debug/pprof/goroutine?debug=1", "goroutine profile: total")
	}
	accounts := len(f.Conserved().Accounts)
	heap, goroutines := memory()
	var next, killed atomic.Int64
	var gone sync.Map // by name
	var places, watching sync.WaitGroup
	built := make(chan struct{})
	for place := range *atOnce {
		random := rand.New(rand.NewPCG(seed, uint64(place)))
		places.Go(func() {
			for n := next.Add(1); n <= int64(*passing) && !t.Failed(); n = next.Add(1) {
				name := fmt.Sprint("pod-", n)
				w := f.worker(filepath.Join(dir, name), name)
				w.arrives(t)
				retry.Pause(t.Context(), time.Duration(5+random.IntN(15))*life)
				if n > int64(*passing-3) {
					<-built
				}
				signal := syscall.SIGTERM
				if *quiet && random.IntN(3) == 0 {
					signal = syscall.SIGKILL
					killed.Add(1)
				}
				_ = w.Process.Signal(signal) // Wait tells what came of it
				if err := w.Wait(); err != nil && signal == syscall.SIGTERM {
					t.Errorf("%s ended with %v: %s", name, err, w.said)
				}
				gone.Store(name, true)
				_ = os.RemoveAll(filepath.Join(dir, name)) // the test's end removes the rest
			}
		})
	}
	var longest time.Duration
	watching.Go(func() { longest = f.watch(&gone, built) })
	builds := 0
	func() {
		defer close(built)
		for ; next.Load() <= int64(*passing) && !t.Failed(); builds++ {
			f.Submit(fmt.Sprintf("sleep 0.3; echo %d > out", builds)).Report(client.ExitDone)
		}
	}()
	places.Wait()
	watching.Wait()
	farmtest.Eventually(t, func() bool { return len(f.workers()) == 0 }, "the records do not expire")
	accountsAfter := len(f.Conserved().Accounts)
	heapAfter, goroutinesAfter := memory()
	t.Logf("%d workers, %d at once, %d of them killed; %d builds; the longest wait for a gone worker %v; accounts %d and %d, heap %d and %d kB, goroutines %d and %d",
		*passing, *atOnce, killed.Load(), builds, longest, accounts, accountsAfter, heap>>10, heapAfter>>10, goroutines, goroutinesAfter)
	if accountsAfter != accounts || *quiet && (longest > 2*time.Second || heapAfter > heap+spareHeap+builds*heapOfBuild || goroutinesAfter > goroutines+spareGoroutines) {
		t.Error("a build has waited too long, or the farm does not end as it began")
	}
	f.Audits()
}

// watch returns the longest time for which a build has had an assignment at a worker whose process had ended.
func (f *fleet) watch(gone *sync.Map, until <-chan struct{}) (longest time.Duration) {
	admin, err := client.ConnectAdmin(f.T.Context(), f.Dir, "")
	if err != nil {
		f.T.Error(err)
		return 0
	}
	defer admin.Close()
	since := map[string]time.Time{}
	for {
		select {
		case <-until:
			return longest
		case <-time.After(50 * time.Millisecond):
		}
		list, err := admin.Farm().ListBuilds(f.T.Context(), &gavelv1.ListBuildsRequest{Limit: 1})
		if err != nil {
			f.T.Error(err)
			return longest
		}
		for _, b := range list.Builds {
			for _, a := range b.Attempts {
				if _, ended := gone.Load(a.Worker); ended && (a.State == build.AttemptAssigned.String() || a.State == build.AttemptStarted.String()) {
					key := string(b.Id) + a.Worker
					if since[key].IsZero() {
						since[key] = time.Now()
					}
					longest = max(longest, time.Since(since[key]))
				}
			}
		}
	}
}
