//go:build linux

package docker

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	engine "github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"gavel/sandbox"
	"gavel/sandbox/container"
)

// signal is a log that reports when it contains a text.
type signal struct {
	mu   sync.Mutex
	text string
	all  strings.Builder
	once sync.Once
	when time.Time
	seen chan struct{}
}

func newSignal(text string) *signal { return &signal{text: text, seen: make(chan struct{})} }

func (s *signal) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all.Write(p)
	if strings.Contains(s.all.String(), s.text) {
		s.once.Do(func() {
			s.when = time.Now()
			close(s.seen)
		})
	}
	return len(p), nil
}

// at returns when the text was seen.
func (s *signal) at() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.when
}

// crashWorker makes this test binary a worker that runs one endless command.
const crashWorker = "crash-worker"

func runAndHang(args []string) error {
	if len(args) != 5 {
		return fmt.Errorf("want scratch, owner, init, image, input; got %q", args)
	}
	r, err := New(context.Background(), Config{ScratchDir: args[0], Owner: args[1], Init: args[2], Images: args[3]})
	if err != nil {
		return err
	}
	_, err = r.Run(context.Background(), sandbox.Spec{
		Root: args[3], Argv: []string{"/bin/sh", "-c", "echo made > out; sleep 1000000 & echo ready; wait"},
		InputDir: args[4], OutputDir: args[4], Log: os.Stdout,
	})
	return fmt.Errorf("the endless command ended: %w", err)
}

// crashLoop makes this test binary a worker that runs empty commands until it is killed.
const crashLoop = "crash-loop"

func runForEver(args []string) error {
	if len(args) != 5 {
		return fmt.Errorf("want scratch, owner, init, image, input; got %q", args)
	}
	r, err := New(context.Background(), Config{ScratchDir: args[0], Owner: args[1], Init: args[2], Images: args[3]})
	if err != nil {
		return err
	}
	for {
		s := sandbox.Spec{Root: args[3], Argv: []string{"/bin/true"}, InputDir: args[4], OutputDir: args[4]}
		if _, err := r.Run(context.Background(), s); err != nil {
			return err
		}
		fmt.Println("ran")
	}
}

// A worker may be killed while its spare is created, attached, started, waits, or gets its
// inputs or order. Nothing of the spare may be left, and no container may go on running.
func TestKilledWorkerLeavesNoSpare(t *testing.T) {
	needEngine(t)
	observer := newRunner(t)
	closing(t, observer)
	c := Config{ScratchDir: t.TempDir(), Owner: "test-" + container.NewRunID(), Init: initFile, Images: busybox + " " + stubborn}
	for i := range 6 {
		worker := exec.Command(os.Args[0], crashLoop, c.ScratchDir, c.Owner, c.Init, busybox, t.TempDir())
		worker.Stderr = os.Stderr
		out, err := worker.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := worker.Start(); err != nil {
			t.Fatal(err)
		}
		kill := sync.OnceFunc(func() {
			worker.Process.Kill()
			worker.Wait()
		})
		t.Cleanup(kill) // in case the test ends early
		lines := bufio.NewReader(out)
		for range 1 + i%2 { // the first Run has no spare, and the second has one
			if line, err := lines.ReadString('\n'); err != nil || line != "ran\n" {
				t.Fatalf("the worker said %q, %v", line, err)
			}
		}
		moment := time.Duration(i) * 100 * time.Millisecond
		time.Sleep(moment) // so that the worker is killed at another step each time
		kill()
		awaitAsleep(t, observer, c.Owner)
		next, err := New(context.Background(), c)
		if err != nil {
			t.Fatal(err)
		}
		s, _ := shell(t, busybox, "true")
		mustRun(t, next, s) // this sweep also finds what the engine was still creating
		if left := leftovers(t, next); len(left) > 0 {
			t.Errorf("killed after %d runs and %v: left behind: %q", 1+i%2, moment, left)
		}
		if err := next.Close(); err != nil {
			t.Error(err)
		}
		t.Logf("killed %v after run %d", moment, 1+i%2)
	}
}

// awaitAsleep waits until the containers of an owner have ended by themselves. Only the
// test's own time limit stops the wait.
func awaitAsleep(t *testing.T, r *Runner, owner string) {
	t.Helper()
	running := client.Filters{}.Add("label", ownerLabel+"="+owner).Add("status", "running")
	for {
		list, err := r.engine.ContainerList(context.Background(), client.ContainerListOptions{Filters: running})
		if err != nil {
			t.Fatal(err)
		}
		if len(list.Items) == 0 {
			return
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// A worker that is killed during a build cannot clean up. Its container must still end, and
// the next worker of the same name must remove the rest.
func TestKilledWorkerLeavesNothing(t *testing.T) {
	needEngine(t)
	for name, root := range map[string]string{"plain image": busybox, "image with volumes": stubborn} {
		t.Run(name, func(t *testing.T) { killWorker(t, root) })
	}
}

func killWorker(t *testing.T, root string) {
	observer := newRunner(t) // with another owner, only to look
	closing(t, observer)
	c := Config{ScratchDir: t.TempDir(), Owner: "test-" + container.NewRunID(), Init: initFile, Images: busybox + " " + stubborn}
	worker := exec.Command(os.Args[0], crashWorker, c.ScratchDir, c.Owner, c.Init, root, t.TempDir())
	worker.Stderr = os.Stderr
	out, err := worker.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := worker.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		worker.Process.Kill() // in case the test ends early
		worker.Wait()
	})
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil || line != "ready\n" {
		t.Fatalf("the worker said %q, %v", line, err)
	}
	ctx := context.Background()
	mine, err := observer.engine.ContainerList(ctx, client.ContainerListOptions{All: true, Filters: client.Filters{}.Add("label", ownerLabel+"="+c.Owner)})
	if err != nil || len(mine.Items) != 1 {
		t.Fatalf("the worker has %d containers, %v", len(mine.Items), err)
	}
	wait := observer.engine.ContainerWait(ctx, mine.Items[0].ID, client.ContainerWaitOptions{Condition: engine.WaitConditionNextExit})

	if err := worker.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	worker.Wait()
	select { // it must end by itself; only the test's own time limit stops the wait
	case <-wait.Result:
	case err := <-wait.Error:
		t.Fatal(err)
	}

	next, err := New(ctx, c)
	if err != nil {
		t.Fatal(err)
	}
	closing(t, next)
	noLeftovers(t, next)
	s, _ := shell(t, root, "true")
	if res := mustRun(t, next, s); res.Status != sandbox.Exited || res.ExitCode != 0 {
		t.Errorf("the next worker: %+v", res)
	}
	noLeftovers(t, next)
}

// The sweep after each run removes what belongs to the same owner but to no run, such as a
// container whose creation was never answered.
func TestSweepAfterEachRun(t *testing.T) {
	needEngine(t)
	r := newRunner(t)
	closing(t, r)
	ctx := context.Background()
	stray, err := r.engine.ContainerCreate(ctx, client.ContainerCreateOptions{
		Config: &engine.Config{Image: busybox, Cmd: []string{"true"}, Labels: r.labels("gone")},
	})
	if err != nil {
		t.Fatal(err)
	}
	other, err := r.engine.ContainerCreate(ctx, client.ContainerCreateOptions{
		Config: &engine.Config{Image: busybox, Cmd: []string{"true"}, Labels: map[string]string{ownerLabel: "test-other"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer r.remove(ctx, other.ID)
	s, _ := shell(t, busybox, "true")
	mustRun(t, r, s)
	noLeftovers(t, r)
	if _, err := r.engine.ContainerInspect(ctx, stray.ID, client.ContainerInspectOptions{}); err == nil {
		t.Error("the stray container is still there")
	}
	if _, err := r.engine.ContainerInspect(ctx, other.ID, client.ContainerInspectOptions{}); err != nil {
		t.Errorf("another owner's container: %v", err)
	}
}
