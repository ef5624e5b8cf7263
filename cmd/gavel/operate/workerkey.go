package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"gavel/api"
	"gavel/api/client"
	"gavel/api/client/access"
	"gavel/api/client/farmdir"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/joining"
	"gavel/worker"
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
		c, err := worker.ReadConfig(at.Dir.Node(joining.ConfigName))
		if errors.Is(err, fs.ErrNotExist) {
			return nil, "", noFarm
		}
		if err != nil {
			return nil, "", cli.Refused(err)
		}
		id, err := access.ParseCluster(c.Cluster)
		if err != nil {
			return nil, "", cli.Refused(fmt.Errorf(`"cluster" in %s: %w`, at.Dir.Node(joining.ConfigName), err))
		}
		o := api.Options{Endpoints: c.Endpoints, Cluster: id}
		farmdir.Dir(c.Dir).Follow(&o, nil) // the coordinators of the configuration may all have been replaced
		return &access.Place{Addresses: o.Addresses(), Cluster: id}, cmp.Or(key, c.KeyFile), nil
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
