package operate

import (
	"context"
	"os"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/api/client/access"
	"gavel/cmd/gavel/cli"
)

func workerKeyFlag(c *cobra.Command, key *string) {
	c.Flags().StringVar(key, "key", "", "the worker's signing key, a `FILE` (default: that in the directory of --farm, else $GAVEL_KEY, else that of gavel login)")
}

// connectWorker connects as the worker that is called name.
func connectWorker(ctx context.Context, farm, key, name string) (*client.Farm, *client.Worker, error) {
	if err := cli.CheckName("a worker", name); err != nil {
		return nil, nil, err
	}
	at, key, err := locateWorker(farm, key, name)
	if err != nil {
		return nil, nil, err
	}
	f, err := client.ConnectAt(ctx, at, key)
	if err != nil {
		return nil, nil, err
	}
	w, err := f.Itself(ctx, name)
	if err != nil {
		_ = f.Close() // nothing was sent
		return nil, nil, err
	}
	return f, w, nil
}

// locateWorker finds a worker's farm and key. farm may be the directory of gavel worker join. An
// empty key stands for that of $GAVEL_KEY or gavel login.
func locateWorker(farm, key, name string) (*access.Place, string, error) {
	at, err := access.Locate(farm)
	if err != nil || at.Dir == "" {
		return at, key, err
	}
	if _, noFarm := at.Dir.Read(); noFarm != nil {
		return locateJoined(at, key, noFarm)
	}
	if key != "" {
		return at, key, nil
	}
	if _, err := os.Stat(at.Dir.Key(name)); err == nil {
		return at, at.Dir.Key(name), nil
	}
	if os.Getenv(access.KeyVariable) == "" {
		return nil, "", cli.Usage("%s has no key of a worker %s: give its key with --key, or look for its name with gavel worker list. A worker that has joined has its key on its own machine", at.Dir.Keys(), name)
	}
	return at, "", nil
}
