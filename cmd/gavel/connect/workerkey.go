package connect

import (
	"os"

	"gavel/cmd/gavel/cli"
	"gavel/internal/logins"
)

// LocateWorker returns the farm and the key of the named worker. farm may be a directory made by gavel worker join. An
// empty returned key means the default: the key in such a directory, or that of $GAVEL_KEY or gavel login.
func LocateWorker(farm, key, name string) (*logins.Place, string, error) {
	at, err := logins.Locate(farm)
	if err != nil || at.Dir == "" || at.WorkerKey != "" {
		return at, key, err
	}
	if _, noFarm := at.Dir.Read(); noFarm != nil {
		return nil, "", noFarm
	}
	if key != "" {
		return at, key, nil
	}
	if _, err := os.Stat(at.Dir.Key(name)); err == nil {
		return at, at.Dir.Key(name), nil
	}
	if os.Getenv(logins.KeyVariable) == "" {
		return nil, "", cli.Usage("%s has no key for the worker %s: give the key with --key, or check the name with gavel worker list. A worker that joined by invitation keeps its key on its own machine", at.Dir.Keys(), name)
	}
	return at, "", nil
}
