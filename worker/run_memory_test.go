package worker

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"gavel/api/action"
	"gavel/cas"
	"gavel/cas/disk"
	"gavel/cas/inputcache"
	"gavel/cas/tree"
	"gavel/internal/base/inputcopy"
	"gavel/raftfsm/build"
	"gavel/sandbox"
	"gavel/worker/engine"
	"gavel/worker/machineload"
)

// Large commands wait for memory and are not passed by small ones, and one that is larger than
// the machine runs alone.
func TestCommandsTakeTurnsForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, err := newMemory(10, 1)
		if err != nil {
			t.Fatal(err)
		}
		order := make(chan string, 3)
		run := func(name string, limit int64) {
			go func() {
				release, err := m.take(t.Context(), limit)
				if err != nil {
					t.Error(err)
					return
				}
				order <- name
				time.Sleep(time.Second)
				release()
			}()
			synctest.Wait()
		}
		run("small", 6)
		run("huge", 100)
		run("late", 1)
		time.Sleep(time.Minute)
		for _, want := range []string{"small", "huge", "late"} {
			if got := <-order; got != want {
				t.Errorf("%s ran, want %s", got, want)
			}
		}
	})
}

// Builds without a limit of their own never wait for memory by default.
func TestSlotsHaveMemory(t *testing.T) {
	const slots = 1000
	m, err := newMemory(0, slots)
	if err != nil {
		t.Fatal(err)
	}
	if least := slots * sandbox.DefaultLimits.MemoryBytes; m.total < least {
		t.Errorf("%d slots may use %d bytes, want at least %d", slots, m.total, least)
	}
}

// The rows of a shift leave the memory of other builds alone.
func TestRowsTakeOnlyFreeMemory(t *testing.T) {
	each := sandbox.DefaultLimits.MemoryBytes
	m, err := newMemory(4*each, 2)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ maximum, others, want int }{{7, 0, 4}, {7, 1, 3}, {2, 1, 2}, {7, 4, 0}, {0, 0, 0}} {
		n, release := m.takeFree(each, c.maximum, c.others)
		release()
		if n != c.want {
			t.Errorf("of %d rows %d have memory beside %d other builds, want %d", c.maximum, n, c.others, c.want)
		}
	}
}

// A copy of the inputs lies outside a build's limit, but it takes the machine's memory.
func TestCopiedInputsAreReserved(t *testing.T) {
	dir, page := t.TempDir(), int64(os.Getpagesize())
	for _, name := range []string{"a", "twin"} {
		if err := os.WriteFile(filepath.Join(dir, name), make([]byte, 3*page-1), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	store, err := disk.Open(t.TempDir(), disk.Options{})
	if err != nil {
		t.Fatal(err)
	}
	local := cas.InProcess{Store: store}
	root, _, err := tree.Upload(t.Context(), local, dir, tree.Options{})
	if err != nil {
		t.Fatal(err)
	}
	cache, err := inputcache.Open(t.TempDir(), inputcache.Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer cache.Close()
	copied := 6*page + 2*inputcopy.EntryBytes
	for _, c := range []struct {
		copies bool
		vary   build.Dimensions
		want   int64
	}{{false, 0, 0}, {true, 0, copied}, {false, build.VaryUID, copied}} {
		s, j := &sandboxRunner{blobs: &content{fetcher: local, cache: cache}, copies: c.copies, memory: &memory{maxCopy: copied}}, &Job{}
		j.Vary = c.vary
		got, err := s.memoryOf(t.Context(), j, &action.Action{InputRoot: root})
		if err != nil || got != sandbox.DefaultLimits.MemoryBytes+c.want {
			t.Errorf("%+v: %d bytes, %v", c, got, err)
		}
	}
}

// hugeTree has a tree that names one blob of 100 MB 200 times.
type hugeTree struct{ blobs }

func (hugeTree) CopyBytes(context.Context, cas.Digest) (int64, error) { return 200 * 100e6, nil }

// countingRunner counts its runs, which all succeed without outputs.
type countingRunner struct {
	sandbox.Runner
	runs int
}

func (*countingRunner) Describe() sandbox.Description { return sandbox.Description{} }

func (r *countingRunner) Run(context.Context, sandbox.Spec) (sandbox.Result, error) {
	r.runs++
	return sandbox.Result{Status: sandbox.Exited}, nil
}

// A copy that exceeded the whole budget ran alone, outside every cgroup, and could exhaust the machine.
func TestNoCopyBeyondTheBudget(t *testing.T) {
	budget, err := newMemory(8<<30, 1)
	if err != nil {
		t.Fatal(err)
	}
	a := &action.Action{Root: sandbox.HostRoot, Argv: []string{"true"}, TimeoutMillis: 60_000}
	s := &sandboxRunner{blobs: hugeTree{}, memory: budget, copies: true, log: slog.New(slog.DiscardHandler)}
	if _, err := s.memoryOf(t.Context(), &Job{}, a); !errors.Is(err, errUnfit) {
		t.Errorf("with a sandbox that always copies: %v", err)
	}
	s.copies = false
	for vary, runs := range map[build.Dimensions]bool{build.VaryUID: false, build.VaryOrder: false, build.VaryHostname: true} {
		j, runner := &Job{Vary: vary, Dir: t.TempDir()}, &countingRunner{}
		s.runner = runner
		if got, err := s.memoryOf(t.Context(), j, a); err != nil || got != sandbox.DefaultLimits.MemoryBytes {
			t.Errorf("varying %v reserves %d bytes, %v", vary, got, err)
		}
		f, err := s.explore(t.Context(), j, a, engine.Spec(a, t.TempDir(), j.Outputs()), &build.Manifest{Status: build.StatusExited})
		if err != nil || runs != (runner.runs > 0) || !runs && f.Finding != build.FindUnfinished {
			t.Errorf("varying %v: %d runs, %+v, %v", vary, runner.runs, f, err)
		}
	}
}

func TestDefaultCopyFitsTheMachine(t *testing.T) {
	machine, err := machineload.Machine{}.TotalBytes()
	if err != nil {
		t.Fatal(err)
	}
	m, err := newMemory(0, 10_000)
	if err != nil {
		t.Fatal(err)
	}
	m.allowCopies()
	if m.maxCopy != machine/2 {
		t.Errorf("a copy may take %d of %d bytes", m.maxCopy, machine)
	}
}
