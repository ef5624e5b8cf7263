package native

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"gavel/sandbox"
	"gavel/sandbox/rootfs"
)

// openImages opens the directory of images, if the runner has one.
func (r *Runner) openImages() error {
	if r.config.ImageDir == "" {
		return nil
	}
	var opts rootfs.Options
	if r.ranged {
		opts.Shift = IDBase
	} else {
		r.notes = append(r.notes, sandbox.NoteOneUser)
	}
	store, err := rootfs.OpenStore(r.config.ImageDir, r.config.ImageBytes, opts)
	if err != nil {
		return err
	}
	r.store = store
	return nil
}

// TakeImage unpacks an image, unless it is unpacked here already; see sandbox.ImageTaker.
func (r *Runner) TakeImage(ctx context.Context, img sandbox.Image) (root string, err error) {
	leave, err := r.enter()
	if err != nil {
		return "", err
	}
	defer leave()
	if r.store == nil {
		return "", fmt.Errorf("%w: this worker cannot store images, because it was started without an image directory", sandbox.ErrUnavailable)
	}
	root, err = r.store.Take(ctx, img)
	return root, blameMachine(ctx, err)
}

// DropUnusedImages removes the images that TakeImage added and that no command uses. Call it when the disk is full.
func (r *Runner) DropUnusedImages(context.Context) error {
	leave, err := r.enter()
	if err != nil {
		return err
	}
	defer leave()
	if r.store == nil {
		return nil
	}
	return r.store.DropUnused()
}

// blameMachine wraps an error of the image store in sandbox.ErrUnavailable. It leaves the error unchanged if ctx has
// ended, or if it already wraps ErrRefused or ErrUnavailable.
func blameMachine(ctx context.Context, err error) error {
	if ctx.Err() != nil || errors.Is(err, sandbox.ErrRefused) || errors.Is(err, sandbox.ErrUnavailable) {
		return err
	}
	return unavailable(err)
}

// acquire returns the directory of the image of s, which stays until release is called. For
// HostRoot it returns "".
func (r *Runner) acquire(ctx context.Context, s sandbox.Spec) (dir string, release func(), err error) {
	root := s.Root
	if root == sandbox.HostRoot {
		return "", func() {}, nil
	}
	if r.store == nil {
		return "", nil, fmt.Errorf("%w: this worker has no image directory, so it cannot run image %s; start the worker with an image directory, or with --sandbox docker", sandbox.ErrRefused, root)
	}
	if r.ranged && s.Profile.OneUser {
		dir, release, err = r.store.AcquireForOneUser(ctx, root)
	} else {
		dir, release, err = r.store.Acquire(root)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil, fmt.Errorf("%w: this worker does not have image %s; add the image to the worker first", sandbox.ErrRefused, root)
	}
	return dir, release, blameMachine(ctx, err)
}

// Roots returns HostRoot and the unpacked images.
func (r *Runner) Roots(context.Context) ([]string, error) {
	roots := []string{sandbox.HostRoot}
	if r.store != nil {
		roots = append(roots, r.store.Roots()...)
	}
	return roots, nil
}
