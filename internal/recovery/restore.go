package recovery

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"gavel/api/seal"
	"gavel/coordinator"
	"gavel/coordinator/logpublisher"
	"gavel/internal/node/backup"
	"gavel/verify/keys"
)

// Restore creates a new coordinator from a backup that was unpacked into dir. It moves the files to the paths in c, and
// generates the coordinator's two keys there.
//
// The farm's list of coordinators does not have these new keys yet. So the coordinator can start only after Plan.Write
// has recorded the recovery.
func Restore(ctx context.Context, dir string, h *backup.Head, c *coordinator.Config) (*Survivor, error) {
	at := func(name string) string { return filepath.Join(dir, name) }
	if err := errors.Join(move(at(backup.Node), c.Dir), move(at(backup.Store), c.StoreDir())); err != nil {
		return nil, err
	}
	if err := logpublisher.RestoreLog(c.Dir, at(backup.Leaves), h); err != nil {
		return nil, err
	}
	if err := makeKeys(c); err != nil {
		return nil, fmt.Errorf("generating the coordinator's keys: %w", err)
	}
	s, err := open(ctx, c, func(s *Survivor) error {
		state, err := os.Open(at(backup.State))
		if err != nil {
			return err
		}
		defer state.Close()
		return s.log.Seed(s.peer(), h.Entry, state)
	})
	if err != nil {
		return nil, err
	}
	s.backedUp = h.Taken
	if entry, hash := s.fsm.Applied(); entry != h.Entry || fmt.Sprintf("%x", hash) != h.State {
		err = fmt.Errorf("the farm state in the backup has the hash %x at entry %d, want %s at entry %d", hash, entry, h.State, h.Entry)
	}
	if err = errors.Join(err, os.Remove(at(backup.State)), os.RemoveAll(at(backup.Leaves))); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// move moves all entries of one directory into another, and removes the emptied directory. It does nothing if the
// source does not exist, or if both are the same directory.
func move(from, to string) error {
	source, err := os.Stat(from)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if target, _ := os.Stat(to); os.SameFile(source, target) {
		return nil
	}
	entries, err := os.ReadDir(from)
	err = errors.Join(err, os.MkdirAll(to, 0o700))
	for _, e := range entries {
		err = errors.Join(err, os.Rename(filepath.Join(from, e.Name()), filepath.Join(to, e.Name())))
	}
	return errors.Join(err, os.Remove(from))
}

func makeKeys(c *coordinator.Config) error {
	if err := os.MkdirAll(filepath.Dir(c.Key), 0o700); err != nil {
		return err
	}
	sealKey, err := seal.GenerateKey()
	if err != nil {
		return err
	}
	_, err = keys.Create(c.Key, keys.Ed25519)
	return errors.Join(err, seal.WriteKey(c.SealKey, sealKey))
}
