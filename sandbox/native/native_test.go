package native

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/internal/testkit/machineneeds"
	"gavel/internal/testkit/sandboxtest"
	"gavel/sandbox"
)

func TestMain(m *testing.M) {
	MaybeInit()
	if scratch := os.Getenv(workerScratch); scratch != "" {
		beWorker(scratch)
	}
	if os.Getenv(countCPUs) != "" {
		sayCPUs()
	}
	if os.Getenv(askKernel) != "" {
		callKernel()
	}
	if kind := os.Getenv(holdMemory); kind != "" {
		beHolder(kind)
	}
	os.Exit(m.Run())
}

// newRunner starts a runner with scratch of its own, closed at the end.
func newRunner(t testing.TB) *Runner {
	t.Helper()
	r := openRunner(t, Config{ScratchDir: t.TempDir()})
	t.Cleanup(func() {
		if err := r.Close(); err != nil {
			t.Errorf("closing: %v", err)
		}
	})
	return r
}

func openRunner(t testing.TB, c Config) *Runner {
	t.Helper()
	machineneeds.Namespaces(t)
	r, err := New(context.Background(), c)
	if err != nil {
		t.Fatalf("starting a runner: %v", err)
	}
	for _, n := range r.Describe().Notes {
		t.Log(n)
	}
	return r
}

// held lists the cgroups of commands that a runner still has.
func held(t testing.TB, r *Runner) []string {
	t.Helper()
	if r.cgroups == nil {
		return nil
	}
	if err := r.dropSpare(); err != nil {
		t.Error(err)
	}
	var found []string
	for _, dir := range r.cgroups.dirs {
		groups, err := filepath.Glob(filepath.Join(dir, "[0-9]*"))
		if err != nil {
			t.Fatal(err)
		}
		found = append(found, groups...)
	}
	return found
}

func TestContract(t *testing.T) {
	t.Parallel()
	contract(t, false, func(*Runner) {})
}

// contract runs the suite against a runner that was changed before its first command.
func contract(t *testing.T, whole bool, change func(*Runner)) {
	machineneeds.Namespaces(t)
	var r *Runner
	sandboxtest.Contract(t, sandboxtest.Config{
		Whole: whole,
		New: func(t testing.TB) sandbox.Runner {
			r = openRunner(t, Config{ScratchDir: t.TempDir()})
			change(r)
			return r
		},
		Root:            sandbox.HostRoot,
		PathTail:        findGoroot().pathTail(),
		ForeignRoot:     "sha256:" + strings.Repeat("0", 64),
		ForeignRootSays: "start the worker with an image directory, or with --sandbox docker",
		Leftovers:       func(t testing.TB) []string { return held(t, r) },
	})
}

func TestClosedRunnerIsUnavailable(t *testing.T) {
	r := openRunner(t, Config{ScratchDir: t.TempDir()})
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	s := sandbox.Spec{Root: sandbox.HostRoot, Argv: []string{"true"}, InputDir: t.TempDir(), OutputDir: t.TempDir()}
	if _, err := r.Run(context.Background(), s); !errors.Is(err, sandbox.ErrUnavailable) {
		t.Errorf("error %v", err)
	}
}
