package joining

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"

	"gavel/api"
	"gavel/api/client/access"
	"gavel/api/client/farmdir"
	"gavel/cmd/gavel/cli"
	"gavel/worker"
)

// locateJoined is locateWorker for the directory of gavel worker join. For another it returns noFarm.
func locateJoined(at *access.Place, key string, noFarm error) (*access.Place, string, error) {
	c, err := worker.ReadConfig(at.Dir.Node(ConfigName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, "", noFarm
	}
	if err != nil {
		return nil, "", cli.Refused(err)
	}
	id, err := access.ParseCluster(c.Cluster)
	if err != nil {
		return nil, "", cli.Refused(fmt.Errorf(`"cluster" in %s: %w`, at.Dir.Node(ConfigName), err))
	}
	o := api.Options{Endpoints: c.Endpoints, Cluster: id}
	farmdir.Dir(c.Dir).Follow(&o, nil) // the coordinators of the configuration may all have been replaced
	return &access.Place{Addresses: o.Addresses(), Cluster: id}, cmp.Or(key, c.KeyFile), nil
}
