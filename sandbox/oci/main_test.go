//go:build linux

package oci

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"gavel/internal/testkit/containertest"
	"gavel/internal/testkit/machineneeds"
	"gavel/internal/testkit/sandboxtest"
	"gavel/sandbox"
	"gavel/sandbox/container"
)

// runtimes are those with which every test runs.
var runtimes = []string{"runc", "crun"}

// initFile is PID 1's program. needRuntimes sets it.
var initFile string

func TestMain(m *testing.M) {
	if len(os.Args) > 2 && os.Args[1] == crashWorker {
		containertest.Exit(runAndHang(os.Args[2:]))
	}
	defer containertest.RemoveInit()
	m.Run()
}

// needRuntimes begins a test that uses real runtimes.
func needRuntimes(tb testing.TB) {
	tb.Helper()
	machineneeds.Root(tb)
	machineneeds.Programs(tb, runtimes...)
	if err := prepare(); err != nil {
		tb.Fatal(err)
	}
}

var prepare = sync.OnceValue(func() (err error) {
	if initFile, err = containertest.BuildInit(); err != nil {
		return err
	}
	return containertest.UseVersionOne()
})

// newRunner returns a runner with its own owner. The runner is closed at the end of the
// test.
func newRunner(t testing.TB, runtime string, change ...func(*Config)) *Runner {
	t.Helper()
	dir := t.TempDir()
	c := Config{
		Runtime: runtime, ScratchDir: filepath.Join(dir, "scratch"), ImageDir: filepath.Join(dir, "images"),
		Owner: "test-" + container.NewRunID(), Init: initFile,
	}
	for _, f := range change {
		f(&c)
	}
	r, err := New(context.Background(), c)
	if err != nil {
		t.Fatal(err)
	}
	// Tests that close the runner themselves do it before this.
	t.Cleanup(func() {
		dir := filepath.Join(mountsDir, r.name)
		if entries, err := os.ReadDir(dir); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s is left behind: %v, %v", dir, entries, err)
			os.RemoveAll(dir)
		}
	})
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

func take(t testing.TB, r *Runner, img sandbox.Image) string {
	t.Helper()
	root, err := r.TakeImage(context.Background(), img)
	if err != nil {
		t.Fatal(err)
	}
	return root
}

// leftovers lists the mounts, cgroups and files of runs that an owner has.
func leftovers(t testing.TB, r *Runner) []string {
	t.Helper()
	var left []string
	mounts, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(mounts)) {
		if strings.Contains(line, r.name) {
			left = append(left, "mount "+line)
		}
	}
	hierarchies, err := findHierarchies()
	if err != nil {
		t.Fatal(err)
	}
	for _, dir := range hierarchies.groups(r.name) {
		entries, err := os.ReadDir(dir)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range entries {
			if e.IsDir() {
				left = append(left, "cgroup "+filepath.Join(dir, e.Name()))
			}
		}
	}
	for _, dir := range []string{r.statePath(), filepath.Dir(r.bundlePath("any")), filepath.Join(mountsDir, r.name, "runs")} {
		entries, err := os.ReadDir(dir)
		if err != nil && !errors.Is(err, os.ErrNotExist) { // Close removes one
			t.Fatal(err)
		}
		for _, e := range entries {
			left = append(left, filepath.Join(dir, e.Name()))
		}
	}
	return left
}

func noLeftovers(t testing.TB, r *Runner) {
	t.Helper()
	if left := leftovers(t, r); len(left) > 0 {
		t.Errorf("left behind: %q", left)
	}
}

func each(t *testing.T, test func(t *testing.T, runtime string)) {
	for _, runtime := range runtimes {
		t.Run(runtime, func(t *testing.T) { test(t, runtime) })
	}
}

func TestOCIContract(t *testing.T) {
	needRuntimes(t)
	img := containertest.Busybox(t)
	each(t, func(t *testing.T, runtime string) {
		var r *Runner
		sandboxtest.Contract(t, sandboxtest.Config{
			New: func(t testing.TB) sandbox.Runner {
				r = newRunner(t, runtime)
				take(t, r, img)
				return r
			},
			Root:            img.Root(),
			ForeignRoot:     sandbox.HostRoot,
			ForeignRootSays: "--sandbox native",
			Leftovers:       func(t testing.TB) []string { return leftovers(t, r) },
		})
	})
}
