//go:build linux

package docker

import (
	"context"
	"os/exec"
	"testing"
	"time"

	engine "github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"gavel/sandbox"
)

// BenchmarkStart compares a Run of an empty command with the engine's own create, start and
// wait for the same image without any isolation, and with `docker run --rm`. It runs them
// in turns and prints the ratios. It does not count the removal of the container and the
// start of the next spare, which happen in the background. The first run has no spare.
func BenchmarkStart(b *testing.B) {
	needEngine(b)
	r := newRunner(b)
	defer r.Close()
	s := sandbox.Spec{Root: busybox, Argv: []string{"/bin/true"}, InputDir: b.TempDir(), OutputDir: b.TempDir()}
	ctx := context.Background()
	var first, ours, bare, client time.Duration
	for b.Loop() {
		r.dropSpare()
		r.removals.Wait()
		begin := time.Now()
		mustRunEmpty(b, r, s)
		first += time.Since(begin)
		settle(r)

		begin = time.Now()
		mustRunEmpty(b, r, s)
		ours += time.Since(begin)
		settle(r)

		begin = time.Now()
		remove := bareRun(b, r, ctx)
		bare += time.Since(begin)
		remove()

		begin = time.Now()
		clientRun(b)
		client += time.Since(begin)
	}
	b.ReportMetric(float64(first.Milliseconds())/float64(b.N), "ms/first-run")
	b.ReportMetric(float64(ours.Milliseconds())/float64(b.N), "ms/run")
	b.ReportMetric(float64(bare.Milliseconds())/float64(b.N), "ms/bare")
	b.ReportMetric(float64(client.Milliseconds())/float64(b.N), "ms/docker-run")
	b.ReportMetric(float64(ours)/float64(bare), "x-bare-engine")
	b.ReportMetric(float64(first)/float64(client), "x-docker-run-first")
	b.ReportMetric(float64(ours)/float64(client), "x-docker-run")
}

// BenchmarkStartsInARow measures empty commands without a pause between them. Each has to
// wait until its spare has started, while the engine still removes the previous container.
func BenchmarkStartsInARow(b *testing.B) {
	needEngine(b)
	r := newRunner(b)
	defer r.Close()
	s := sandbox.Spec{Root: busybox, Argv: []string{"/bin/true"}, InputDir: b.TempDir(), OutputDir: b.TempDir()}
	begin := time.Now()
	for range b.N {
		mustRunEmpty(b, r, s)
	}
	ours := time.Since(begin)
	settle(r)
	begin = time.Now()
	for range b.N {
		clientRun(b)
	}
	client := time.Since(begin)
	b.ReportMetric(float64(ours.Milliseconds())/float64(b.N), "ms/run")
	b.ReportMetric(float64(client.Milliseconds())/float64(b.N), "ms/docker-run")
	b.ReportMetric(float64(ours)/float64(client), "x-docker-run")
}

func mustRunEmpty(b *testing.B, r *Runner, s sandbox.Spec) {
	if res, err := r.Run(context.Background(), s); err != nil || res.Status != sandbox.Exited || res.ExitCode != 0 {
		b.Fatalf("%+v %v", res, err)
	}
}

// settle waits for the work that a Run leaves in the background.
func settle(r *Runner) {
	r.removals.Wait()
	r.mu.Lock()
	s := r.spare
	r.mu.Unlock()
	if s != nil {
		<-s.made
	}
}

func clientRun(b *testing.B) {
	if out, err := exec.Command("docker", "run", "--rm", "--network", "none", busybox, "/bin/true").CombinedOutput(); err != nil {
		b.Fatalf("docker run: %v\n%s", err, out)
	}
}

func bareRun(b *testing.B, r *Runner, ctx context.Context) (remove func()) {
	made, err := r.engine.ContainerCreate(ctx, client.ContainerCreateOptions{
		Config:     &engine.Config{Image: busybox, Cmd: []string{"/bin/true"}, Labels: r.labels("bare")},
		HostConfig: &engine.HostConfig{NetworkMode: "none"},
	})
	if err != nil {
		b.Fatal(err)
	}
	wait := r.engine.ContainerWait(ctx, made.ID, client.ContainerWaitOptions{Condition: engine.WaitConditionNextExit})
	if _, err := r.engine.ContainerStart(ctx, made.ID, client.ContainerStartOptions{}); err != nil {
		b.Fatal(err)
	}
	select {
	case <-wait.Result:
	case err := <-wait.Error:
		b.Fatal(err)
	}
	return func() {
		if err := r.remove(ctx, made.ID); err != nil {
			b.Fatal(err)
		}
	}
}
