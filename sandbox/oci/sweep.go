package oci

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"gavel/sandbox/container"
)

// statePath returns the directory in which the OCI runtime keeps its own state. It is in ScratchDir, which also holds
// one bundle for each run, and the tree with PID 1's program that is laid over every image.
func (r *Runner) statePath() string { return filepath.Join(r.config.ScratchDir, "state") }

func (r *Runner) bundlePath(run string) string {
	return filepath.Join(r.config.ScratchDir, "bundles", run)
}

// sweep removes what a killed process left: first its running containers, then their mounts
// and files. It asks the runtime to remove the containers, but does not rely on that,
// because another runtime may have started them.
func (r *Runner) sweep(ctx context.Context) error {
	container.Kill(r.name+"/", container.KillTimeout)
	entries, err := os.ReadDir(r.statePath())
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, runtimeTimeout)
	defer cancel()
	for _, e := range entries {
		_ = r.runtime.remove(ctx, e.Name()) // whatever this leaves is removed below
	}
	errs := []error{r.removeCgroups(), r.place.Sweep()}
	for _, dir := range []string{r.statePath(), filepath.Dir(r.bundlePath("any"))} {
		errs = append(errs, os.RemoveAll(dir), os.MkdirAll(dir, 0o700))
	}
	return errors.Join(errs...)
}
