package worker

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/sandbox"
	"gavel/verify/attest"
	"gavel/verify/keys"
	"gavel/worker/engine"
)

// checkSignature derives the statement as a coordinator does, and checks its signature.
func (b *bench) checkSignature(l assignment, m *build.Manifest, o *build.Opening) {
	b.t.Helper()
	a := &attester{farm: b.cluster, self: &build.Worker{ID: b.signer.ID, Name: "w1", Operator: "o1"}}
	statement, err := a.statement(&Job{Build: l.build, Builder: l.builder, Rules: l.rules, class: "linux/amd64"}, &Product{Action: b.action, Manifest: m}, o)
	if err != nil {
		b.t.Fatal(err)
	}
	if err := keys.Verify(b.signer.Public, attest.Payload(statement), o.Signature); err != nil {
		b.t.Errorf("statement's signature: %v", err)
	}
}

// After a crash during a build, the worker builds again. After a crash when it had
// finished, it sends the same commitment again. Even if the state database fails, it never sends
// two different commitments.
func TestAssignmentIsTakenUpAfterRestart(t *testing.T) {
	for name, f := range faults {
		t.Run("record "+name, func(t *testing.T) {
			b := newBench(t, nil)
			b.stop()
			b.wrap = func(r records) records {
				return &faulty{records: r, next: func(s bucket) fault {
					if s == bucketAttempts {
						return f
					}
					return fault{stored: true}
				}}
			}
			b.open()
			lost := errors.New("the machine died before the answer came")
			ctx, cancel := context.WithCancel(t.Context())
			b.farm.answer = func(kind build.Type, m wire.Record) error {
				if kind == build.TypeCommit {
					if f.fails {
						t.Error("a commitment was sent although its record failed")
					}
					cancel()
					return lost
				}
				return nil
			}
			l := b.parsed(b.assignment("l", true))
			if err := b.w.executor.serve(ctx, l); err == nil {
				t.Fatal("the lease was served although the machine died")
			}
			cancel()
			b.wrap, b.farm.answer = nil, nil
			b.restart()
			l.started = true
			if err := b.w.executor.serve(t.Context(), l); err != nil {
				t.Fatal(err)
			}
			runs, want := b.runner.count(), 2
			if f.stored {
				want = 1
			}
			if runs != want {
				t.Errorf("built %d times, want %d", runs, want)
			}
			commits := b.commits()
			if len(commits) != 1 {
				t.Fatalf("%d commits", len(commits))
			}
			var r attemptRecord
			if found, err := b.stateDB.Get(bucketAttempts, l.id, &r); !found || err != nil || r.Commitment != commits[0].Commitment {
				t.Errorf("committed to something else than is kept (%v, %v)", found, err)
			}
			if o := b.opening(commits[0]); o.Commitment(b.cluster, b.signer.ID, l.build) != commits[0].Commitment {
				t.Error("the opening does not match")
			}
		})
	}
}

// A recheck is another assignment of the same build: it is built afresh.
func TestRecheckBuildsAfresh(t *testing.T) {
	b := newBench(t, nil)
	text := "first"
	b.runner.run = func(_ context.Context, s sandbox.Spec) (sandbox.Result, error) { return writeOutputs(s, text) }
	if err := b.w.executor.serve(t.Context(), b.parsed(b.assignment("l", true))); err != nil {
		t.Fatal(err)
	}
	text = "second"
	again := b.parsed(b.assignment("l again", true))
	again.again = true
	if err := b.w.executor.serve(t.Context(), again); err != nil {
		t.Fatal(err)
	}
	c := b.commits()
	if b.opening(c[0]).Summary == b.opening(c[1]).Summary {
		t.Error("the recheck was answered from memory")
	}
}

// Two assignments and one slot: the second is renewed while it waits, and is run when
// the first is done.
func TestHeartbeatsContinueWhileQueued(t *testing.T) {
	b := newBench(t, nil)
	first, second := b.parsed(b.assignment("first", false)), b.parsed(b.assignment("second", false))
	first.timeoutMillis, second.timeoutMillis = 3000, 3000
	beats := func(l assignment) (n int) {
		for _, r := range b.farm.of(build.TypeHeartbeat) {
			if r.(*build.LeaseRef).Lease == l.id {
				n++
			}
		}
		return n
	}
	synctest.Test(t, func(t *testing.T) {
		w := *b.w.executor
		w.slots = newSlots(1) // of this bubble
		w.jobRunner = runnerFunc(func(ctx context.Context, j *Job) (*Product, error) {
			heard := j.Begin(ctx)
			time.Sleep(10 * time.Second) // the bubble's clock
			if err := engine.ClearDir(j.Outputs()); err != nil {
				return nil, err
			}
			return &Product{Action: b.action, Manifest: &build.Manifest{Status: build.StatusExited}, Started: time.Now(), Finished: time.Now()}, heard()
		})
		served := make(chan error, 2)
		go func() { served <- w.serve(t.Context(), first) }()
		synctest.Wait()
		go func() { served <- w.serve(t.Context(), second) }()
		time.Sleep(9500 * time.Millisecond)
		synctest.Wait()
		if n := beats(second); n < 9 {
			t.Errorf("the queued lease was renewed %d times in 9.5 s, want once a second", n)
		}
		if n := len(b.farm.of(build.TypeStart)); n != 1 {
			t.Errorf("%d commands began with one slot", n)
		}
		if err := errors.Join(<-served, <-served); err != nil {
			t.Error(err)
		}
		after := beats(second)
		time.Sleep(time.Minute)
		synctest.Wait()
		if beats(second) != after {
			t.Error("a lease is renewed after its commitment")
		}
	})
	if n := len(b.commits()); n != 2 {
		t.Errorf("%d commits", n)
	}
}

type runnerFunc func(context.Context, *Job) (*Product, error)

func (f runnerFunc) Execute(ctx context.Context, j *Job) (*Product, error) { return f(ctx, j) }

// What this machine cannot build is given up, so that another need not wait.
func TestGivesUpWhatItCannotBuild(t *testing.T) {
	for name, err := range map[string]error{
		"refused":     fmt.Errorf("%w: no such image", sandbox.ErrRefused),
		"unavailable": fmt.Errorf("%w: the engine is gone", sandbox.ErrUnavailable),
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, nil)
			b.runner.run = func(context.Context, sandbox.Spec) (sandbox.Result, error) { return sandbox.Result{}, err }
			if err := b.w.executor.serve(t.Context(), b.parsed(b.assignment("l", false))); err != nil {
				t.Fatal(err)
			}
			if len(b.farm.of(build.TypeAbandon)) != 1 || len(b.commits()) != 0 {
				t.Error("the lease was not given up")
			}
			if left, _ := os.ReadDir(filepath.Join(b.dir, "work")); len(left) != 0 {
				t.Errorf("%d work directories are left", len(left))
			}
			want := 1
			if name == "unavailable" {
				want = runTries
			}
			if b.runner.count() != want {
				t.Errorf("tried %d times, want %d", b.runner.count(), want)
			}
		})
	}
}

// An assignment that the farm no longer lists is cancelled at once, and its slot is free.
func TestAssignmentThatIsNoLongerAskedForIsCancelled(t *testing.T) {
	b := newBench(t, nil)
	running, killed := make(chan struct{}), make(chan struct{})
	b.runner.run = func(ctx context.Context, s sandbox.Spec) (sandbox.Result, error) {
		close(running)
		<-ctx.Done()
		close(killed)
		return sandbox.Result{}, ctx.Err()
	}
	b.loop()
	b.farm.feed <- &gavelv1.Assignments{Registered: true, FarmMillis: 10, Leases: []*gavelv1.Lease{b.assignment("l", false)}}
	<-running
	// An older list from a coordinator that lags behind changes nothing.
	b.farm.feed <- &gavelv1.Assignments{Registered: true, FarmMillis: 5}
	b.farm.feed <- &gavelv1.Assignments{Registered: true, FarmMillis: 10, Leases: []*gavelv1.Lease{b.assignment("l", false)}}
	select {
	case <-killed:
		t.Fatal("cancelled by old assignments")
	default:
	}
	b.farm.feed <- &gavelv1.Assignments{Registered: true, FarmMillis: 11}
	<-killed
	b.stop()
	if len(b.commits()) != 0 {
		t.Error("committed to a build that was cancelled")
	}
}

// A recheck builds until a result differs from the worker's own first one, but no more
// often than the farm asks. Such a result clears a worker whose first result differed by
// accident.
func TestRecheckLooksForAnotherResult(t *testing.T) {
	for name, c := range map[string]struct {
		results []string // of each run, the first build's first
		status  sandbox.Status
		runs    int
	}{
		"repeats itself":     {[]string{"a", "a", "a", "a"}, sandbox.Exited, 4},
		"differs at once":    {[]string{"a", "b", "a", "a"}, sandbox.Exited, 2},
		"differs at last":    {[]string{"a", "a", "a", "b"}, sandbox.Exited, 4},
		"ran into its limit": {[]string{"a", "a", "a", "a"}, sandbox.Timeout, 2},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, nil)
			n := 0
			b.runner.run = func(_ context.Context, s sandbox.Spec) (sandbox.Result, error) {
				n++
				if n > 1 && c.status == sandbox.Timeout {
					return sandbox.Result{Status: c.status}, nil
				}
				return writeOutputs(s, c.results[n-1])
			}
			if err := b.w.executor.serve(t.Context(), b.parsed(b.assignment("l", false))); err != nil {
				t.Fatal(err)
			}
			recheck := b.assignment("recheck", false)
			recheck.Again, recheck.Runs = true, build.RecheckRuns
			if err := b.w.executor.serve(t.Context(), b.parsed(recheck)); err != nil {
				t.Fatal(err)
			}
			if b.runner.count() != c.runs {
				t.Errorf("%d runs, want %d", b.runner.count(), c.runs)
			}
			all := b.commits()
			first, last := b.opening(all[0]), b.opening(all[1])
			if same := first.Summary == last.Summary; same != (name == "repeats itself") {
				t.Errorf("committed to the same result: %v", same)
			}
		})
	}
}

func TestASmallResultLeavesNoWorkDirectory(t *testing.T) {
	b := newBench(t, nil)
	if err := b.w.executor.serve(t.Context(), b.parsed(b.assignment("l", false))); err != nil || len(b.commits()) != 1 {
		t.Fatalf("%d commitments: %v", len(b.commits()), err)
	}
	if left, err := os.ReadDir(filepath.Join(b.dir, "work")); err != nil || len(left) != 0 {
		t.Errorf("%d work directories are left: %v", len(left), err)
	}
}
