package consensus

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"gavel/internal/base/durable"
	"gavel/internal/base/machinefault"
)

// metaName is the file in which Raft stores a snapshot's index and members. Raft has no checksum for that file, so the
// file sumName beside it holds one. Snapshots of earlier releases have no sumName file, and are read unchecked.
const metaName, sumName = "meta.json", "meta.sha256"

func (c *compressedSnapshots) sumOf(id string) ([]byte, error) {
	raw, err := os.ReadFile(filepath.Join(c.dir, id, metaName))
	return fmt.Appendf(nil, "%x\n", sha256.Sum256(raw)), err
}

func (c *compressedSnapshots) writeSum(id string) {
	if sum, err := c.sumOf(id); err == nil {
		_ = durable.File{Mode: 0o644}.Write(filepath.Join(c.dir, id, sumName), sum) // the snapshot is good without it
	}
}

// List implements raft.SnapshotStore. It leaves out snapshots whose meta.json is damaged.
func (c *compressedSnapshots) List() ([]*raft.SnapshotMeta, error) {
	all, err := c.SnapshotStore.List()
	return slices.DeleteFunc(all, func(s *raft.SnapshotMeta) bool {
		sum, err := c.sumOf(s.ID)
		want, unknown := os.ReadFile(filepath.Join(c.dir, s.ID, sumName))
		return errors.Is(err, fs.ErrNotExist) || err == nil && unknown == nil && string(sum) != string(want)
	}), err
}

// unlisted returns the ids of the snapshot directories that are missing from `listed`. It returns none if the list
// already has snapshotsKept entries, because the remaining snapshots may simply be older.
func (c *compressedSnapshots) unlisted(listed []*raft.SnapshotMeta) (ids []string) {
	found, _ := os.ReadDir(c.dir) // List has read it
	for _, e := range found {
		if id := e.Name(); len(listed) < snapshotsKept && e.IsDir() && !strings.HasSuffix(id, ".tmp") && !slices.ContainsFunc(listed, func(s *raft.SnapshotMeta) bool { return s.ID == id }) {
			ids = append(ids, id)
		}
	}
	return ids
}

// confirmDamage returns an error if an unlisted snapshot may be whole. Raft leaves a snapshot out of its list after any
// error, also if the machine was at fault.
func (c *compressedSnapshots) confirmDamage(id string) error {
	sum, err := c.sumOf(id)
	want, unknown := os.ReadFile(filepath.Join(c.dir, id, sumName))
	if err := errors.Join(err, unknown); machinefault.Is(err) {
		return err
	} else if err == nil && string(sum) == string(want) {
		return fmt.Errorf("its %s is whole, but could not be read a moment ago: start the coordinator again", metaName)
	}
	return nil
}
