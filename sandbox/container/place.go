package container

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"golang.org/x/sys/unix"

	"gavel/internal/base/hostos"
)

// These are the names in a Place: a lock file and the directory runsDir. runsDir has one directory for each run, on
// which the run's tmpfs is mounted. Nothing else is written below runsDir, so unmount and rmdir are enough to clean it.
// A recursive removal would be dangerous, because it could follow a mount into a user's inputs.
const (
	lockName = "lock"
	runsDir  = "runs"
)

// Place is a runner's directory, in which the files of its runs are mounted.
type Place struct {
	Dir string

	group int
	lock  *os.File // held as long as the runner lives

	mending sync.Mutex // guards lock, and the making of directories while runs are under way
}

// TakePlace creates and locks a runner's directory, and checks that file systems can be mounted there. The lock lasts
// until Release, Remove or the end of the process. Only root can list the runs' directories, and the members of one
// group can traverse them.
func TakePlace(dir string, group int) (*Place, error) {
	p := &Place{Dir: dir, group: group}
	if err := p.makeDirs(); err != nil {
		return nil, err
	}
	if err := p.takeLock(); err != nil {
		return nil, err
	}
	if err := p.try(); err != nil {
		return nil, errors.Join(err, p.lock.Close())
	}
	return p, nil
}

// makeDirs makes the directories that do not exist.
func (p *Place) makeDirs() error {
	for _, d := range []string{p.Dir, filepath.Join(p.Dir, runsDir)} {
		if err := os.MkdirAll(d, 0o700); err != nil {
			return fmt.Errorf("creating the scratch directory: %w", err)
		}
		if p.group == 0 {
			continue
		}
		if err := errors.Join(os.Chown(d, 0, p.group), os.Chmod(d, 0o710)); err != nil {
			return fmt.Errorf("giving containers access to the scratch directory: %w", err)
		}
	}
	return nil
}

// takeLock locks the lock file, and then checks that the file is still at its path. The previous owner may have removed
// it in the meantime (see Remove), and a lock on a removed file excludes nobody.
func (p *Place) takeLock() error {
	for {
		lock, err := hostos.LockFile(filepath.Join(p.Dir, lockName), 0o600, 0)
		if errors.Is(err, os.ErrNotExist) { // the directory was removed as well
			if err = p.makeDirs(); err == nil {
				continue
			}
		}
		if errors.Is(err, hostos.ErrLocked) {
			return fmt.Errorf("another worker uses the scratch directory %s; give each worker its own directory: %w", p.Dir, hostos.ErrLocked)
		}
		if err != nil {
			return fmt.Errorf("opening the scratch directory's lock: %w", err)
		}
		if p.isCurrentLock(lock) {
			p.lock = lock
			return nil
		}
		lock.Close() // the file is removed already
	}
}

// isCurrentLock reports whether the open file `lock` is still the file at the lock's path.
func (p *Place) isCurrentLock(lock *os.File) bool {
	if lock == nil {
		return false
	}
	open, err := lock.Stat()
	if err != nil {
		return false
	}
	there, err := os.Lstat(filepath.Join(p.Dir, lockName))
	return err == nil && os.SameFile(open, there)
}

// repair recreates directories that another program removed, for example when it cleaned up /run. It also restores the
// lock, because otherwise a second worker could take the Place.
func (p *Place) repair() error {
	p.mending.Lock()
	defer p.mending.Unlock()
	if err := p.makeDirs(); err != nil {
		return err
	}
	if p.isCurrentLock(p.lock) {
		return nil
	}
	gone := p.lock
	if err := p.takeLock(); err != nil {
		return err
	}
	return gone.Close()
}

func (p *Place) try() error {
	probe := p.Run("probe")
	if err := probe.Make(Tree{InputDir: "/", Bytes: 1 << 20}); err != nil {
		return err
	}
	return probe.Remove()
}

// Run returns the Scratch of a run. Its files do not exist yet.
func (p *Place) Run(run string) Scratch {
	return Scratch{Dir: filepath.Join(p.Dir, runsDir, run), place: p}
}

// Runs lists the runs that have files in the Place.
func (p *Place) Runs() ([]string, error) {
	entries, err := os.ReadDir(filepath.Join(p.Dir, runsDir))
	names := make([]string, 0, len(entries))
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, err
}

// Sweep unmounts and removes the runs that a killed process left.
func (p *Place) Sweep() error {
	runs, err := p.Runs()
	if err != nil {
		return err
	}
	var errs []error
	for _, run := range runs {
		errs = append(errs, p.Run(run).Remove())
	}
	return errors.Join(errs...)
}

// Release lets another runner take the directory.
func (p *Place) Release() error { return p.lock.Close() }

// Remove removes the directory and releases it. No run may be left in it. If the directory
// has unknown files, they and the directory stay, and Remove returns an error.
func (p *Place) Remove() error {
	errs := []error{os.RemoveAll(filepath.Join(p.Dir, cpusDir))}
	for _, path := range []string{filepath.Join(p.Dir, runsDir), filepath.Join(p.Dir, lockName), p.Dir} {
		err := os.Remove(path)
		if path == p.Dir && errors.Is(err, unix.ENOTEMPTY) && p.hasOnlyOwnFiles() {
			err = nil // another runner is taking the place; our lock file is gone already
		}
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	// The lock is released last, so that the next runner finds nothing half removed.
	return errors.Join(append(errs, p.Release())...)
}

// hasOnlyOwnFiles reports whether the directory contains only the entries that a runner creates there.
func (p *Place) hasOnlyOwnFiles() bool {
	entries, err := os.ReadDir(p.Dir)
	return err == nil && !slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		return !slices.Contains([]string{lockName, runsDir, cpusDir}, e.Name())
	})
}

// NewRunID returns a random name for a run.
func NewRunID() string {
	var b [8]byte
	rand.Read(b[:]) // never fails
	return hex.EncodeToString(b[:])
}
