package worker

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"gavel/cmd/gavel/connect"
)

// removedName is the file in a worker's directory that tells gavel up not to start the worker. A worker that starts
// offers its platforms and puts up its stake again, which would undo its removal.
const removedName = "removed"

// Removed reports whether gavel worker remove has marked the worker in dir.
func Removed(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, removedName))
	return err == nil
}

// markRemoved sets or clears the mark of a worker, if this machine has its directory. farm, key and name are as for
// LocateWorker.
func markRemoved(farm, key, name string, removed bool) error {
	at, key, err := connect.LocateWorker(farm, key, name)
	if err != nil {
		return err
	}
	dir := filepath.Dir(cmp.Or(key, at.WorkerKey)) // a worker that has joined keeps its key beside its configuration
	if _, noConfig := os.Stat(filepath.Join(dir, ConfigName)); noConfig != nil || cmp.Or(key, at.WorkerKey) == "" {
		if at.Dir == "" {
			return nil
		}
		dir = at.Dir.Node(name)
	}
	if removed {
		err = os.WriteFile(filepath.Join(dir, removedName), nil, 0o600)
	} else {
		err = os.Remove(filepath.Join(dir, removedName))
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// ConfigName is the name of the configuration file in the directory of a worker that has joined.
const ConfigName = "worker.json"
