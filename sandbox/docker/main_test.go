//go:build linux

package docker

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"github.com/moby/moby/client"

	"gavel/internal/testkit/containertest"
	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/machineneeds"
	"gavel/internal/testkit/sandboxtest"
	"gavel/sandbox"
	"gavel/sandbox/container"
)

// needEngine sets these for the tests that use a real engine.
var (
	busybox  string // id of an image with only a static busybox
	stubborn string // the same files, with a config that sets everything
	initFile string // PID 1's program
)

func TestMain(m *testing.M) {
	if len(os.Args) > 2 && os.Args[1] == crashWorker {
		containertest.Exit(runAndHang(os.Args[2:]))
	}
	if len(os.Args) > 2 && os.Args[1] == crashLoop {
		containertest.Exit(runForEver(os.Args[2:]))
	}
	defer containertest.RemoveInit()
	m.Run()
}

// needEngine begins a test that uses a real engine.
func needEngine(tb testing.TB) {
	tb.Helper()
	machineneeds.Docker(tb)
	machineneeds.Programs(tb, "busybox")
	if err := prepare(); err != nil {
		tb.Fatal(err)
	}
}

var prepare = sync.OnceValue(func() (err error) {
	if initFile, err = containertest.BuildInit(); err != nil {
		return err
	}
	if busybox, err = makeImage(); err != nil {
		return err
	}
	stubborn, err = makeImage("--stubborn")
	return err
})

func makeImage(args ...string) (string, error) {
	script := exec.Command("../../testdata/images/busybox.sh", args...)
	script.Stderr = os.Stderr
	id, err := script.Output()
	return strings.TrimSpace(string(id)), err
}

// newRunner returns a runner with its own owner. The runner is closed at the end of the
// test.
func newRunner(t testing.TB, change ...func(*Config)) *Runner {
	t.Helper()
	c := Config{ScratchDir: t.TempDir(), Owner: "test-" + container.NewRunID(), Init: initFile, Images: busybox + " " + stubborn}
	for _, f := range change {
		f(&c)
	}
	r, err := New(context.Background(), c)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func closing(t testing.TB, r *Runner) {
	t.Helper()
	t.Cleanup(func() {
		if err := r.Close(); err != nil {
			t.Errorf("closing: %v", err)
		}
	})
}

// leftovers drops the spare, and then lists what an owner has in the engine and in the
// mount table.
func leftovers(t testing.TB, r *Runner) []string {
	t.Helper()
	r.dropSpare()
	r.removals.Wait()
	ctx := context.Background()
	mine := client.Filters{}.Add("label", ownerLabel+"="+r.config.Owner)
	var left []string
	containers, err := r.engine.ContainerList(ctx, client.ContainerListOptions{All: true, Filters: mine})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range containers.Items {
		left = append(left, "container "+c.ID+" "+c.Status)
	}
	volumes, err := r.engine.VolumeList(ctx, client.VolumeListOptions{Filters: mine})
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range volumes.Items {
		left = append(left, "volume "+v.Name)
	}
	mounts, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(mounts)) {
		if strings.Contains(line, r.config.ScratchDir) {
			left = append(left, "mount "+line)
		}
	}
	runs, err := r.place.Runs()
	if err != nil {
		t.Fatal(err)
	}
	for _, run := range runs {
		left = append(left, "scratch "+run)
	}
	return left
}

func noLeftovers(t testing.TB, r *Runner) {
	t.Helper()
	if left := leftovers(t, r); len(left) > 0 {
		t.Errorf("left behind: %q", left)
	}
}

type namedImage struct{ name, root string }

func images() []namedImage {
	return []namedImage{{"plain image", busybox}, {"stubborn image", stubborn}}
}

// The contract must hold in each of these configurations. If tests run only partly, one of
// them is tried.
func TestDockerContract(t *testing.T) {
	needEngine(t)
	type way struct {
		name string
		run  func(*testing.T)
	}
	for _, w := range longtest.Some(t, 1, []way{{"as usual", keepsContract}, {"with spares", sparesKeepContract}, {"with one user", oneUserKeepsContract}, {"by another runtime", otherRuntimeKeepsContract}}) {
		t.Run(w.name, w.run)
	}
}

func keepsContract(t *testing.T) {
	for _, image := range longtest.Some(t, 1, images()) {
		t.Run(image.name, func(t *testing.T) {
			t.Parallel()
			var r *Runner
			sandboxtest.Contract(t, sandboxtest.Config{
				New: func(t testing.TB) sandbox.Runner {
					r = newRunner(t)
					return r
				},
				Root:            image.root,
				ForeignRoot:     sandbox.HostRoot,
				ForeignRootSays: "--sandbox native",
				Leftovers:       func(t testing.TB) []string { return leftovers(t, r) },
			})
		})
	}
}
