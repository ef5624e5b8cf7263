package oci

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"gavel/sandbox"
	"gavel/sandbox/container"
)

// Run runs one command in its own container. The container is removed when Run returns.
func (r *Runner) Run(ctx context.Context, s sandbox.Spec) (sandbox.Result, error) {
	s, err := s.Complete()
	if err == nil {
		_, err = s.ProfileAmong(r.description.Profiles)
	}
	if err != nil {
		return sandbox.Result{}, err
	}
	if err := r.enter(); err != nil {
		return sandbox.Result{}, err
	}
	defer r.running.Done()
	image, release, err := r.image(s.Root)
	if err != nil {
		return sandbox.Result{}, err
	}
	defer release()
	if err := s.ValidateInputs(); err != nil {
		return sandbox.Result{}, err
	}
	if err := ctx.Err(); err != nil {
		return sandbox.Result{}, err
	}
	return r.runIn(ctx, s, image)
}

// runIn runs s with the unpacked image in the directory image, or without one if that is
// "". It removes everything that it makes.
func (r *Runner) runIn(ctx context.Context, s sandbox.Spec, image string) (_ sandbox.Result, err error) {
	began, run := time.Now(), container.NewRunID()
	sc := r.place.Run(run)
	defer func() {
		if rmErr := errors.Join(sc.Remove(), os.RemoveAll(r.bundlePath(run))); rmErr != nil && err == nil {
			err = container.Unavailable(fmt.Errorf("removing a run's files: %w", rmErr))
		}
	}()
	taken, dir, err := r.shown.For(s)
	if err != nil {
		return sandbox.Result{}, err
	}
	tree, err := container.TreeAnew(s, sandbox.IDBase)
	if err != nil {
		return sandbox.Result{}, err
	}
	if err := sc.Make(tree); err != nil {
		return sandbox.Result{}, container.Unavailable(err)
	}
	if s, err = sc.Observed(s); err != nil {
		return sandbox.Result{}, err
	}
	d := hostDirs{cpus: dir}
	if tmp, onDisk := sc.Tmp(); onDisk {
		d.tmp = tmp
	}
	if d.work, err = sc.Show(); err != nil {
		return sandbox.Result{}, container.Unavailable(err)
	}
	trees := []string{r.skeletonPath()}
	if image != "" {
		trees = append(trees, image)
	}
	if d.root, err = sc.MountRoot(tree, r.mountPoints(s), trees...); err != nil {
		return sandbox.Result{}, container.Unavailable(err)
	}
	if info, err := os.Lstat(filepath.Join(d.root, "etc")); err == nil && info.IsDir() {
		d.etc = true
	}
	if err := writeBundle(r.bundlePath(run), r.spec(run, s, d)); err != nil {
		return sandbox.Result{}, container.Unavailable(err)
	}
	defer r.priorities.Enter()()
	p := &process{r: r, run: run, yield: s.Yield, course: container.NewCourse(s, began)}
	res, err := p.execute(ctx, container.Order(s, taken), s.Surroundings().UID)
	p.course.Log.End()
	if err != nil {
		return sandbox.Result{}, err
	}
	if err := container.Collect(ctx, s, sc, &res); err != nil {
		return sandbox.Result{}, err
	}
	return res, nil
}
