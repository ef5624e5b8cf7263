package consensus

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"

	"gavel/internal/testkit/faults"
	"gavel/internal/testkit/files"
)

// damage changes a byte in the middle of each of a node's newest n snapshots.
func (c *cluster) damage(name string, n int) {
	c.t.Helper()
	snapshots, err := raft.NewFileSnapshotStoreWithLogger(filepath.Join(c.dir, name), snapshotsKept, nil)
	if err != nil {
		c.t.Fatal(err)
	}
	all, err := snapshots.List()
	if err != nil || len(all) < n {
		c.t.Fatalf("%d snapshots, want %d: %v", len(all), n, err)
	}
	for _, s := range all[:n] {
		path := filepath.Join(c.dir, name, "snapshots", s.ID, "state.bin")
		raw, err := os.ReadFile(path)
		if err != nil {
			c.t.Fatal(err)
		}
		raw[len(raw)/2] ^= 1
		if err := os.WriteFile(path, raw, 0o644); err != nil {
			c.t.Fatal(err)
		}
	}
}

// Raft leaves a snapshot out of its list after any error. Such a snapshot was set aside as damaged.
func TestOnlyAChangedDescriptionConfirmsThatASnapshotIsDamaged(t *testing.T) {
	c := &compressedSnapshots{dir: t.TempDir()}
	files.Write(t, c.dir, map[string]string{"a/" + metaName: "{}"})
	c.writeSum("a")
	if c.confirmDamage("a") == nil {
		t.Error("a whole snapshot is damaged")
	}
	files.Write(t, c.dir, map[string]string{"a/" + metaName: "{]"})
	faults.WithoutDescriptors(t, func() {
		if err := c.confirmDamage("a"); !errors.Is(err, syscall.EMFILE) {
			t.Errorf("without descriptors: %v", err)
		}
	})
	if err := c.confirmDamage("a"); err != nil {
		t.Errorf("a changed snapshot: %v", err)
	}
}

// A node keeps two snapshots, in case the newest is unreadable. The older one was useless
// once, because raft had deleted log entries after it, and panicked at the first missing
// one. It must work however small TrailingLogs is.
func TestOlderSnapshotReplacesADamagedOne(t *testing.T) {
	for _, trailing := range []uint64{1, 7, trailingLogs} {
		c := newCluster(t, 1)
		name := c.peers[0].Name
		c.start()
		var sent [][16]byte
		snapshot := func(entries int) {
			t.Helper()
			leader, _ := c.leader(testContext(t))
			sent = append(sent, c.propose(leader, entries)...)
			rc := leader.raft.ReloadableConfig()
			rc.TrailingLogs = trailing
			if err := errors.Join(leader.raft.ReloadConfig(rc), leader.raft.Snapshot().Error()); err != nil {
				t.Fatal(err)
			}
		}
		restart := func() {
			t.Helper()
			leader, _ := c.leader(testContext(t))
			sent = append(sent, c.propose(leader, 3)...)
			c.stop(name)
			c.damage(name, 1)
			c.start(name)
			c.holds(name, sent)
			if c.fsms[name].restores != 1 {
				t.Errorf("%d snapshots were restored: the test shows nothing", c.fsms[name].restores)
			}
		}
		snapshot(10)
		snapshot(10)
		snapshot(10)
		restart()
		snapshot(10) // the damaged one does not count as kept
		restart()
		c.stop(name)
		c.damage(name, snapshotsKept)
		if _, err := c.open(name); !errors.Is(err, errDamaged) {
			t.Errorf("with no snapshot that is whole: %v", err)
		}
	}
}
