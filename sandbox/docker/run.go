package docker

import (
	"context"
	"fmt"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/moby/client"

	"gavel/sandbox"
	"gavel/sandbox/container"
	"gavel/sandbox/container/pid1"
)

// Run runs one command in its own container. When Run returns, the container is dead. The
// engine removes it in the background, and Close waits for that.
func (r *Runner) Run(ctx context.Context, s sandbox.Spec) (sandbox.Result, error) {
	began := time.Now()
	s, err := s.Complete()
	if err == nil {
		_, err = s.ProfileAmong(r.description.Profiles)
	}
	if err != nil {
		return sandbox.Result{}, err
	}
	if s.Root == sandbox.HostRoot {
		return sandbox.Result{}, container.Refuse("root file system %q needs a worker that was started with --sandbox native; this worker runs builds only in images", s.Root)
	}
	if err := s.ValidateInputs(); err != nil {
		return sandbox.Result{}, err
	}
	if err := ctx.Err(); err != nil {
		return sandbox.Result{}, err
	}

	if err := r.enter(); err != nil {
		return sandbox.Result{}, err
	}
	defer r.running.Done()
	defer r.use(s.Root)()
	defer r.use(imageName(s.Root, s.Profile))()
	facts, err := r.imageFor(ctx, s.Root, s.Profile)
	if err != nil {
		return sandbox.Result{}, err
	}
	taken, shown, err := r.shown.For(s)
	if err != nil {
		return sandbox.Result{}, err
	}
	course := container.NewCourse(s, began)
	res, err := r.runIn(ctx, s, facts, shown, container.Order(s, taken), course)
	course.Log.End()
	if err != nil {
		return sandbox.Result{}, err
	}
	if k, ok := kindOf(s, shown); ok && !r.config.NoSpare {
		r.makeSpare(k, facts)
	}
	return res, nil
}

// runIn runs the command in the spare (pre-started) container if that matches s, and otherwise in a new container.
func (r *Runner) runIn(ctx context.Context, s sandbox.Spec, facts imageFacts, shown string, order pid1.Order, course *container.Course) (res sandbox.Result, err error) {
	p := r.takeSpare(ctx, s, shown)
	spare := p != nil
	if !spare {
		p = r.newProcess()
	}
	defer func() {
		if rmErr := p.end(); rmErr != nil && err == nil {
			err = container.Unavailable(rmErr)
		}
	}()
	if !spare {
		if err := r.prepare(ctx, s, facts, shown, p, order, course); err != nil {
			return sandbox.Result{}, err
		}
	}
	if s, err = p.scratch.Observed(s); err != nil {
		return sandbox.Result{}, err
	}
	if spare {
		p.sendOrder(order, course)
	} else {
		if err := p.start(ctx); err != nil {
			return sandbox.Result{}, err
		}
	}
	if s.Yield != nil {
		defer p.raiseAfter(s.Yield)()
	}
	if res, err = p.follow(ctx); err != nil {
		return sandbox.Result{}, err
	}
	err = container.Collect(ctx, s, p.scratch, &res)
	return res, err
}

// prepare creates the container, attaches to it and sends the order. If the engine is lost
// meanwhile it tries again, because nothing has run yet.
func (r *Runner) prepare(ctx context.Context, s sandbox.Spec, facts imageFacts, shown string, p *process, order pid1.Order, course *container.Course) error {
	tree, err := container.TreeAnew(s, 0)
	if err != nil {
		return err
	}
	if err := p.scratch.Make(tree); err != nil {
		return container.Unavailable(err)
	}
	err = r.retry(ctx, "creating a container", func(ctx context.Context) error {
		p.detach()
		// This call ignores a cancelled ctx: the engine might still make the container
		// afterwards, and then nobody would remove it.
		whole, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout)
		defer cancel()
		var err error
		if p.id, err = r.create(whole, p.run, s, facts, files{p.scratch, shown}); err != nil {
			return err
		}
		return p.attach(ctx)
	})
	switch {
	case err == nil:
		p.sendOrder(order, course)
	case cerrdefs.IsNotFound(err):
		r.images.Remove(s.Root)
		r.images.Remove(s.Root + noVolumesSuffix)
		r.images.Remove(imageName(s.Root, s.Profile))
		return unknownImage(s.Root)
	case cerrdefs.IsInvalidArgument(err):
		// The Spec or the machine may be at fault, so the error wraps both ErrRefused and ErrUnavailable. Try tells them apart.
		return fmt.Errorf("%w: the Docker engine refuses a container with these settings: %w", sandbox.ErrRefused, err)
	}
	return err
}

// create makes the container and returns its id. If an earlier attempt made one but its
// answer was lost, that container is replaced.
func (r *Runner) create(ctx context.Context, run string, s sandbox.Spec, facts imageFacts, f files) (string, error) {
	for {
		made, err := r.engine.ContainerCreate(ctx, client.ContainerCreateOptions{
			Name:       containerName(run),
			Config:     r.containerConfig(run, s, facts),
			HostConfig: r.hostConfig(run, s, f),
		})
		if !cerrdefs.IsConflict(err) {
			return made.ID, err
		}
		if err := r.remove(ctx, containerName(run)); err != nil {
			return "", err
		}
	}
}
