package consensus

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// A node keeps snapshotsKept snapshots, so that it can start if the newest is unreadable. An older
// snapshot is only useful with all log entries after it, because raft panics at the first missing one.
// By default, raft keeps only Config.TrailingLogs entries, even if more entries lie between two
// snapshots.

// retainingLog wraps the Raft log so that compaction keeps all entries after the oldest stored snapshot.
type retainingLog struct {
	Disk
	snapshots raft.SnapshotStore
}

// DeleteRange implements raft.LogStore. Raft deletes the log's tail if the tail conflicts with the
// leader's log. It deletes the log's head once a snapshot covers those entries.
func (r retainingLog) DeleteRange(first, last uint64) error {
	end, err := r.LastIndex()
	if err != nil {
		return err
	}
	if last < end {
		kept, err := r.snapshots.List()
		if err != nil {
			return fmt.Errorf("looking for the oldest snapshot: %w", err)
		}
		if len(kept) == snapshotsKept {
			last = min(last, kept[len(kept)-1].Index)
		}
	}
	if last < first {
		return nil
	}
	return r.Disk.DeleteRange(first, last)
}

// newestSnapshotOnly is a snapshot store that lists only the newest snapshot, so that raft cannot fall back
// to an older one. If the state machine refuses an undamaged snapshot, a newer release wrote that
// snapshot. Starting from an older snapshot would be unsafe, because this release would apply the later
// log entries wrongly.
type newestSnapshotOnly struct{ raft.SnapshotStore }

// List implements raft.SnapshotStore.
func (n newestSnapshotOnly) List() ([]*raft.SnapshotMeta, error) {
	all, err := n.SnapshotStore.List()
	return all[:min(1, len(all))], err
}

// errDamaged means that a node cannot start from the data on its disk.
var errDamaged = errors.New("the snapshots are damaged, and the log is too short to restore the state without " +
	"them. See \"A coordinator lost its disk\" in docs/guides/operating/TROUBLE.md")

// setAside moves unreadable snapshots to the directory damaged/, so that they are neither counted toward
// snapshotsKept nor sent to peers. It does so only if the state can be rebuilt from an older snapshot and
// the log. Otherwise setAside changes nothing and returns an error.
func setAside(dir string, snapshots raft.SnapshotStore, entries raft.LogStore, log hclog.Logger) error {
	all, err := snapshots.List()
	if err != nil {
		return fmt.Errorf("listing the snapshots: %w", err)
	}
	var damaged []*raft.SnapshotMeta
	for _, s := range all {
		_, r, err := snapshots.Open(s.ID) // Open checks every byte
		if err != nil {
			log.Error("a snapshot is unreadable", "id", s.ID, "error", err)
			damaged = append(damaged, s)
			continue
		}
		if err := r.Close(); err != nil {
			return fmt.Errorf("closing the snapshot %s: %w", s.ID, err)
		}
		if len(damaged) == 0 {
			return nil
		}
		if err := follows(entries, s.Index); err != nil {
			return fmt.Errorf("%w: after the snapshot %s: %w", errDamaged, s.ID, err)
		}
		break
	}
	if len(damaged) == len(all) {
		if len(all) == 0 {
			return nil
		}
		return errDamaged
	}
	place := filepath.Join(dir, "damaged")
	if err := os.MkdirAll(place, 0o700); err != nil {
		return fmt.Errorf("moving a damaged snapshot aside: %w", err)
	}
	for _, s := range damaged {
		if err := os.Rename(filepath.Join(dir, "snapshots", s.ID), filepath.Join(place, s.ID)); err != nil {
			return fmt.Errorf("moving a damaged snapshot aside: %w", err)
		}
		log.Warn("a damaged snapshot is set aside; an older one and the log replace it", "id", s.ID, "in", place)
	}
	return nil
}

// follows checks that the log has every entry after index.
func follows(entries raft.LogStore, index uint64) error {
	last, err := entries.LastIndex()
	if err != nil {
		return err
	}
	for i := index + 1; i <= last; i++ {
		var l raft.Log
		if err := entries.GetLog(i, &l); err != nil {
			return fmt.Errorf("entry %d: %w", i, err)
		}
	}
	return nil
}
