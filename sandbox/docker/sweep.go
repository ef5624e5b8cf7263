package docker

import (
	"context"
	"errors"
	"fmt"

	cerrdefs "github.com/containerd/errdefs"
	engine "github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"gavel/sandbox/container"
)

// discard removes a run's container in the background. If maxRemovals are under way, it
// waits. If the engine is gone, the sweep after a later run or the next Runner of this
// owner removes the container.
func (r *Runner) discard(run string) {
	r.slots <- struct{}{}
	r.removals.Go(func() {
		defer func() { <-r.slots }()
		ctx := context.Background()
		err := r.retry(ctx, "removing a container", func(ctx context.Context) error {
			return r.remove(ctx, containerName(run))
		})
		r.mu.Lock()
		lost := r.lost[run]
		delete(r.runs, run)
		delete(r.lost, run)
		r.mu.Unlock()
		if err == nil { // an engine that died while it started the container has forgotten its cgroups
			err = container.RemoveGroups(lost, container.KillTimeout)
		}
		r.sweeping.Lock()
		err = errors.Join(err, r.sweep(ctx)) // also removes the run's named volumes
		r.sweeping.Unlock()
		r.mu.Lock()
		defer r.mu.Unlock()
		r.sweepErr = err
	})
}

// remove removes a container, dead or alive, with its unnamed volumes, and returns when it
// is gone.
func (r *Runner) remove(ctx context.Context, name string) error {
	_, err := r.engine.ContainerRemove(ctx, name, client.ContainerRemoveOptions{Force: true, RemoveVolumes: true})
	if cerrdefs.IsConflict(err) { // its removal is under way already
		removal := r.engine.ContainerWait(ctx, name, client.ContainerWaitOptions{Condition: engine.WaitConditionRemoved})
		select {
		case <-removal.Result:
			return nil
		case err = <-removal.Error:
		}
	}
	if err == nil || cerrdefs.IsNotFound(err) {
		return nil
	}
	return fmt.Errorf("removing container %s: %w", name, err)
}

// sweep removes the owner's containers and volumes that belong to no current run of this
// Runner.
func (r *Runner) sweep(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	mine := client.Filters{}.Add("label", ownerLabel+"="+r.config.Owner)
	containers, err := r.engine.ContainerList(ctx, client.ContainerListOptions{All: true, Filters: mine})
	if err != nil {
		return fmt.Errorf("listing containers: %w", err)
	}
	var errs []error
	for _, c := range containers.Items {
		if !r.belongsToCurrentRun(c.Labels) {
			errs = append(errs, r.remove(ctx, c.ID))
		}
	}
	volumes, err := r.engine.VolumeList(ctx, client.VolumeListOptions{Filters: mine})
	if err != nil {
		return errors.Join(append(errs, fmt.Errorf("listing volumes: %w", err))...)
	}
	for _, v := range volumes.Items {
		if r.belongsToCurrentRun(v.Labels) {
			continue
		}
		if _, err := r.engine.VolumeRemove(ctx, v.Name, client.VolumeRemoveOptions{}); err != nil && !cerrdefs.IsNotFound(err) {
			errs = append(errs, fmt.Errorf("removing volume %s: %w", v.Name, err))
		}
	}
	return errors.Join(errs...)
}

// belongsToCurrentRun reports whether a container or volume with these labels belongs to a run in progress.
func (r *Runner) belongsToCurrentRun(labels map[string]string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.runs[labels[runLabel]]
}
