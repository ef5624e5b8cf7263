package disk

import (
	"errors"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"time"

	"gavel/internal/base/hostos"
)

// staging is this process's directory for unfinished uploads. The process holds a lock on it until
// it ends, in whatever way, so that other processes can recognise abandoned directories.
type staging struct {
	dir  string
	lock *os.File // nil if no other process uses the store
	next atomic.Uint64
}

// ownStaging empties and returns the staging directory of a store that only this process uses. It works on a full disk.
func ownStaging(dir string) (*staging, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	s := &staging{dir: dir}
	return s, s.close()
}

// noTimeout lets openStaging wait as long as another process needs to remove abandoned directories.
const noTimeout time.Duration = math.MaxInt64

// openStaging creates a new directory under parent, after removing those of ended processes. It
// holds one lock for both steps, because a directory that is not locked yet would look abandoned.
func openStaging(parent string) (*staging, error) {
	if err := os.MkdirAll(parent, 0o755); err != nil {
		return nil, err
	}
	Spread(parent)
	turn, err := hostos.LockFile(filepath.Join(parent, "lock"), 0o644, noTimeout)
	if err != nil {
		return nil, err
	}
	defer turn.Close()
	if err := removeAbandoned(parent); err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(parent, "process-")
	if err != nil {
		return nil, err
	}
	lock, err := hostos.LockFile(filepath.Join(dir, "lock"), 0o644, 0)
	if err != nil {
		return nil, err
	}
	return &staging{dir: dir, lock: lock}, nil
}

// removeAbandoned removes the staging directories that no process has locked.
func removeAbandoned(parent string) error {
	dirs, err := filepath.Glob(filepath.Join(parent, "process-*"))
	if err != nil {
		return err
	}
	for _, d := range dirs {
		lock, err := hostos.LockFile(filepath.Join(d, "lock"), 0o644, 0)
		if errors.Is(err, hostos.ErrLocked) || errors.Is(err, fs.ErrNotExist) {
			continue // in use, or just removed
		}
		if err != nil {
			return err
		}
		err = os.RemoveAll(d)
		lock.Close()
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *staging) newPath() string {
	return filepath.Join(s.dir, strconv.FormatUint(s.next.Add(1), 10))
}

func (s *staging) close() error {
	if s.lock != nil {
		return errors.Join(os.RemoveAll(s.dir), s.lock.Close())
	}
	left, err := os.ReadDir(s.dir)
	for _, e := range left {
		err = errors.Join(err, os.RemoveAll(filepath.Join(s.dir, e.Name())))
	}
	return ignoreAbsent(err)
}
