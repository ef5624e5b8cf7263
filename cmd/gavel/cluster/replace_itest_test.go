//go:build itest

package cluster

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/joining"
	"gavel/coordinator"
	"gavel/coordinator/consensus"
	"gavel/coordinator/duty"
	"gavel/lab/kit/part"
	"gavel/raftfsm/build"
)

// The founder is removed while it leads. A candidate that joined before starts only then, so it knows
// nobody who is still there. It must also get a build that only the founder's archive had.
func TestCandidateStartsAfterEverybodyWasReplaced(t *testing.T) {
	first, second, late := t.TempDir(), t.TempDir(), t.TempDir()
	ctx, cancel := context.WithTimeout(t.Context(), part.Patience(time.Minute))
	var nodes sync.WaitGroup
	defer nodes.Wait()
	defer cancel()
	start := func(dir string) <-chan error {
		c, err := coordinator.LoadConfig(filepath.Join(dir, "coordinator.json"))
		check(t, err)
		ended := make(chan error, 1)
		nodes.Go(func() { ended <- errors.Join(coordinator.Run(ctx, c), ctx.Err()) })
		return ended
	}
	until := func(dir string, pending func(*view) string) {
		f, err := Connect(ctx, dir, "")
		check(t, err)
		defer f.Close()
		check(t, await(ctx, f, &cli.Terminal{Out: io.Discard, Err: t.Output()}, func(v *view) (string, error) { return pending(v), nil }))
	}
	join := func(dir string) {
		line, err := run(t, joining.InviteCommand(), "--farm", first)
		check(t, err)
		for range 2 { // as after an interruption, and with other ports
			check(t, os.RemoveAll(filepath.Join(dir, "coordinator.json")))
			_, err = run(t, JoinCommand(), strings.Fields(line)[3], "--dir", dir, "--listen", "127.0.0.1:0")
			check(t, err)
		}
	}
	_, err := run(t, InitCommand(), "--dir", first, "--listen", "127.0.0.1:0")
	check(t, err)
	archive := func(dir string) *duty.Archive {
		a, err := duty.OpenArchive(filepath.Join(dir, "coordinator", "archive.db"))
		check(t, err)
		return a
	}
	old, a := &build.Build{ID: build.ID{1}, Sequence: 7, State: build.Settled, Version: 1}, archive(first)
	check(t, errors.Join(a.Put([]*build.Build{old}), a.Close()))
	founder := start(first)
	until(first, (*view).pending)
	join(second)
	join(late)
	start(second)
	until(first, func(v *view) string {
		if len(v.info.Coordinators) < 2 {
			return "the second member"
		}
		return ""
	})
	_, err = run(t, RemoveCommand(), "coordinator-1", "--farm", first)
	check(t, err)
	check(t, <-founder)
	start(late)
	until(second, (*view).pending)

	if err := <-start(first); !errors.Is(err, coordinator.ErrRemoved) {
		t.Errorf("the removed founder: %v", err)
	}
	check(t, os.RemoveAll(filepath.Join(first, "coordinator")))
	if err := <-start(first); !errors.Is(err, consensus.ErrForgotten) {
		t.Errorf("the founder with an empty directory: %v", err)
	}
	cancel()
	nodes.Wait()
	a = archive(late)
	_, err = a.Get(old.ID)
	check(t, errors.Join(err, a.Close()))
}
