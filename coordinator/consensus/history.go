package consensus

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"gavel/internal/base/machinefault"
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
	"them. No other coordinator has a copy, so restore a backup with `gavel restore`")

// setAside moves unreadable snapshots to the directory damaged/, so that they are neither counted toward
// snapshotsKept nor sent to peers. It does so only if the state can be rebuilt from an older snapshot and
// the log. Otherwise setAside changes nothing and returns an error.
func (s *store) setAside(log hclog.Logger) error {
	all, err := s.files.List()
	if err != nil {
		return fmt.Errorf("listing the snapshots: %w", err)
	}
	var why []error
	var whole *raft.SnapshotMeta
	damaged := s.files.unlisted(all)
	for _, id := range damaged {
		if err := s.files.confirmDamage(id); err != nil {
			return fmt.Errorf("reading the snapshot %s: %w", id, err)
		}
		why = append(why, fmt.Errorf("%s is damaged, or its %s", filepath.Join(s.files.dir, id, metaName), sumName))
	}
	for i := 0; i < len(all) && whole == nil; i++ {
		if _, r, err := s.files.Open(all[i].ID); machinefault.Is(err) { // Open checks every byte
			return fmt.Errorf("reading the snapshot %s: %w", all[i].ID, err)
		} else if err != nil {
			damaged, why = append(damaged, all[i].ID), append(why, fmt.Errorf("%s: %w", filepath.Join(s.files.dir, all[i].ID, "state.bin"), err))
		} else {
			whole = all[i]
			if r.Close() != nil {
				return fmt.Errorf("closing the snapshot %s", whole.ID)
			}
		}
	}
	if len(damaged) == 0 {
		return nil
	}
	log.Error("snapshots are unreadable", "error", errors.Join(why...))
	if whole == nil {
		return errors.Join(append(why, errDamaged)...)
	}
	if err := checkEntriesAfter(s.bolt, whole.Index); err != nil {
		return errors.Join(append(why, fmt.Errorf("after the snapshot %s: %w", whole.ID, err), errDamaged)...)
	}
	place := filepath.Join(filepath.Dir(s.path), "damaged")
	if err := os.MkdirAll(place, 0o700); err != nil {
		return fmt.Errorf("moving a damaged snapshot aside: %w", err)
	}
	for _, id := range damaged {
		if err := os.Rename(filepath.Join(s.files.dir, id), filepath.Join(place, id)); err != nil {
			return fmt.Errorf("moving a damaged snapshot aside: %w", err)
		}
		s.damaged.Add(1)
		log.Warn("a damaged snapshot is set aside; another one and the log replace it", "id", id, "in", place)
	}
	return nil
}

// checkEntriesAfter checks that the log has every entry after index.
func checkEntriesAfter(entries raft.LogStore, index uint64) error {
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
