//go:build linux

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

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/coordinator"
	"gavel/coordinator/consensus"
	"gavel/coordinator/farmtasks"
	"gavel/internal/farmdir"
	"gavel/internal/testkit/longtest"
	"gavel/raftfsm/build"
	"gavel/verify/keys"
)

// The founder is removed while it leads. A candidate that joined before starts only then, so it knows
// nobody who is still there. It must also get a build that only the founder's archive had.
// The cluster's key is rotated before anybody joins, and that candidate has only the new one.
func TestCandidateStartsAfterEverybodyWasReplaced(t *testing.T) {
	longtest.Slow(t)
	first, second, late := t.TempDir(), t.TempDir(), t.TempDir()
	ctx, cancel := context.WithTimeout(t.Context(), longtest.Timeout(time.Minute))
	var nodes sync.WaitGroup
	defer nodes.Wait()
	defer cancel()
	start := func(dir string) <-chan error {
		c, err := coordinator.LoadConfig(filepath.Join(dir, "coordinator.json"))
		check(t, err)
		ended := make(chan error, 1)
		nodes.Go(func() { ended <- errors.Join(coordinator.Run(ctx, c, coordinator.Surroundings{}), ctx.Err()) })
		return ended
	}
	until := func(dir string, pending func(*clusterView) string) {
		f, err := connect.DialObserver(ctx, dir, "")
		check(t, err)
		defer f.Close()
		check(t, await(ctx, f, &cli.Terminal{Out: io.Discard, Err: t.Output()}, func(v *clusterView) (string, error) { return pending(v), nil }))
	}
	join := func(dir string) {
		line, err := run(t, inviteCommand(), "--farm", first)
		check(t, err)
		for range 2 { // as after an interruption, and with other ports
			check(t, os.RemoveAll(filepath.Join(dir, "coordinator.json")))
			_, err = run(t, joinCommand(), strings.Fields(line)[3], "--dir", dir, "--name", "node-"+filepath.Base(dir), "--listen", "127.0.0.1:0")
			check(t, err)
		}
	}
	_, err := run(t, initCommand(), "--dir", first, "--listen", "127.0.0.1:0")
	check(t, err)
	archive := func(dir string) *farmtasks.Archive {
		a, err := farmtasks.OpenArchive(filepath.Join(dir, "coordinator", "archive.db"))
		check(t, err)
		return a
	}
	old, a := &build.Build{ID: build.ID{1}, Sequence: 7, State: build.Settled, Version: 1}, archive(first)
	check(t, errors.Join(a.Put([]*build.Build{old}), a.Close()))
	next, err := keys.Create(farmdir.Dir(first).Key(farmdir.KeyClusterNext), keys.Ed25519)
	check(t, err)
	configure(t, first, func(c *coordinator.Config) { c.NextClusterKey = farmdir.Dir(first).Key(farmdir.KeyClusterNext) })
	founder := start(first)
	until(first, (*clusterView).pending)
	rotateClusterKey(t, first, next)
	join(second)
	join(late)
	configure(t, late, func(c *coordinator.Config) { c.ClusterKey, c.NextClusterKey = c.NextClusterKey, "" })
	successor := start(second)
	until(first, func(v *clusterView) string {
		if len(v.info.Coordinators) < 2 {
			return "the second member"
		}
		return ""
	})
	_, err = run(t, removeCommand(), "coordinator-1", "--farm", first)
	check(t, err)
	check(t, <-founder)
	start(late)
	until(second, (*clusterView).pending)

	if err := <-start(first); !errors.Is(err, coordinator.ErrRemoved) {
		t.Errorf("the removed founder: %v", err)
	}
	check(t, os.RemoveAll(filepath.Join(first, "coordinator")))
	if err := <-start(first); !errors.Is(err, consensus.ErrForgotten) {
		t.Errorf("the founder with an empty directory: %v", err)
	}
	_, err = run(t, removeCommand(), "node-"+filepath.Base(second), "--farm", late, "--key", farmdir.Dir(first).Key(farmdir.KeyAdmin))
	check(t, err)
	check(t, <-successor)
	cancel()
	nodes.Wait()
	a = archive(late)
	_, err = a.Get(old.ID)
	check(t, errors.Join(err, a.Close()))
}

func configure(t *testing.T, dir string, change func(*coordinator.Config)) {
	file := filepath.Join(dir, "coordinator.json")
	c, err := coordinator.LoadConfig(file)
	check(t, err)
	change(&c)
	check(t, farmdir.WriteJSON(file, &c))
}

func rotateClusterKey(t *testing.T, dir string, next *keys.Signer) {
	f, err := client.ConnectAdmin(t.Context(), dir, "")
	check(t, err)
	defer f.Close()
	old, err := keys.Load(t.Context(), farmdir.Dir(dir).Key(farmdir.KeyCluster))
	check(t, err)
	m := &build.Rotate{Account: build.ClusterKeyID(f.Cluster()), OldKey: old.ID, NewKey: next.Public}
	msg := build.RotationBytes(f.Cluster(), m.Account, old.ID, next.ID)
	m.Old, err = old.Sign(msg)
	check(t, err)
	m.Possession, err = next.Sign(msg)
	check(t, err)
	_, err = f.Do(t.Context(), build.TypeRotate, m)
	check(t, err)
}
