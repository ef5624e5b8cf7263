package logins

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"gavel/api"
	"gavel/internal/base/recoveryids"
	"gavel/internal/base/userinput"
	"gavel/internal/farmdir"
)

// resolveWorkerDir points p at a worker's farm and key, if p.Dir is a worker's directory and not a farm's.
func (p *Place) resolveWorkerDir() error {
	dir, path := string(p.Dir), p.Dir.Node("worker.json")
	if _, err := os.Stat(p.Dir.File()); !errors.Is(err, fs.ErrNotExist) { // a farm, or an error that reading the farm explains
		return nil
	}
	if below := p.Dir.Node("worker"); !exists(path) && exists(filepath.Join(below, "worker.json")) { // gavel up --join has made only a worker
		dir, path = below, filepath.Join(below, "worker.json")
	}
	above := farmdir.Dir(filepath.Join(dir, ".."))
	if name := filepath.Base(dir); !exists(path) && strings.HasPrefix(name, "worker-") { // as gavel up names it
		path = p.Dir.Node(name + ".json")
	}
	raw, err := farmdir.ReadFile(path, farmdir.MaxFarmFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	var c struct { // of worker.Config
		Dir       string   `json:"dir"`
		Endpoints []string `json:"endpoints"`
		Cluster   string   `json:"cluster"`
		KeyFile   string   `json:"key_file"`
	}
	if err == nil {
		_, err = userinput.JSON(raw, &c, userinput.Options{MoreKeys: true})
	}
	if err == nil && (c.KeyFile == "" || len(c.Endpoints) == 0) {
		err = errors.New(`"key_file" or "endpoints" is missing`)
	}
	if err != nil {
		return fmt.Errorf("reading the worker's configuration %s: %w", path, err)
	}
	// Earlier releases took a relative path from the working directory.
	beside := func(name string) string {
		if filepath.IsAbs(name) || strings.Contains(name, "://") || !exists(filepath.Join(dir, name)) && exists(name) {
			return name
		}
		return filepath.Join(dir, name)
	}
	p.WorkerKey, p.workerDir = beside(c.KeyFile), dir
	if c.Cluster == "" && exists(above.File()) { // a worker of gavel up
		p.Dir = above
		return nil
	}
	if p.Cluster, err = ParseCluster(c.Cluster); err != nil {
		return fmt.Errorf(`"cluster" in %s: %w`, path, err)
	}
	o := api.Options{Endpoints: c.Endpoints, Cluster: p.Cluster}
	farmdir.Dir(beside(c.Dir)).Follow(&o, nil) // the coordinators of the configuration may all have been replaced
	p.Dir, p.Addresses, p.Recoveries = "", o.Addresses(), recoveryids.Accepted(beside(c.Dir))
	return nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
