package consensus

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
)

// store holds a node's files: DIR/raft.db with the log and the votes, and DIR/snapshots.
type store struct {
	path      string // the path of raft.db
	bolt      *watchedDisk
	stable    *retryingStableStore
	log       raft.LogStore      // bolt, wrapped in reaching and a cache of the newest entries
	snapshots raft.SnapshotStore // wraps the files field, and lists only the newest snapshot
	files     *compressedSnapshots
	owed      position // see logrepair.go; it does not change once raft runs
	damaged   atomic.Uint64
}

func openStore(dir string, open func(raftboltdb.Options) (Disk, error), log hclog.Logger) (*store, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("creating the raft directory: %w", err)
	}
	path := filepath.Join(dir, "raft.db")
	file, err := open(raftboltdb.Options{
		Path: path,
		BoltOptions: &bbolt.Options{
			Timeout: lockTimeout,
			// The list of free pages is not written with every entry but rebuilt when the
			// file is opened. The log is small, so this takes milliseconds.
			NoFreelistSync: true,
			FreelistType:   bbolt.FreelistMapType,
		},
	})
	if errors.Is(err, bolterrors.ErrTimeout) {
		return nil, fmt.Errorf("opening the raft log %s: another process holds it; stop that node first", path)
	}
	if err != nil {
		return nil, fmt.Errorf("opening the raft log %s: %w", path, err)
	}
	bolt := &watchedDisk{Disk: checksummed{file}, rotten: make(chan struct{}, 1)}
	files, err := raft.NewFileSnapshotStoreWithLogger(dir, snapshotsKept, log)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("opening the snapshots in %s: %w", dir, err), bolt.Close())
	}
	snapshots := &compressedSnapshots{SnapshotStore: files, dir: filepath.Join(dir, "snapshots")}
	cache, err := raft.NewLogCache(logCacheEntries, retainingLog{bolt, snapshots})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("caching the raft log: %w", err), bolt.Close())
	}
	return &store{path: path, files: snapshots, bolt: bolt, stable: newRetryingStableStore(bolt, log), log: cache, snapshots: newestSnapshotOnly{snapshots}}, nil
}
