package worker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/opencontainers/go-digest"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/raftfsm/build"
	"gavel/sandbox"
	"gavel/worker/engine"
)

// imageFetcher copies images from the farm's store into this worker's sandbox. It copies an image
// again only if the image has left the sandbox.
type imageFetcher struct {
	// find asks the farm for the config and layers of an image.
	find  func(ctx context.Context, root string) (*gavelv1.Image, error)
	store cas.Store
	taker sandbox.ImageTaker
	log   *slog.Logger
}

// farmImages returns a function that looks up images through an api.Client.
func farmImages(c *api.Client) func(context.Context, string) (*gavelv1.Image, error) {
	return func(ctx context.Context, root string) (*gavelv1.Image, error) {
		r, err := c.Farm().Images(ctx, &gavelv1.ImagesRequest{Image: root})
		if err != nil {
			return nil, err
		}
		if len(r.Images) != 1 {
			return nil, fmt.Errorf("the farm returned %d images, want 1", len(r.Images))
		}
		return r.Images[0], nil
	}
}

// room returns how many more bytes of images fit on the disk of the container engine. It returns build.MaxRoomBytes if
// that is unknown.
func (f *imageFetcher) room() int64 {
	if f == nil {
		return build.MaxRoomBytes
	}
	if disk, ok := f.taker.(interface{ ImageRoom() (int64, bool) }); ok {
		if bytes, known := disk.ImageRoom(); known {
			return bytes
		}
	}
	return build.MaxRoomBytes
}

// dropUnused removes the images that no build uses. The next build in such an image fetches it again.
func (f *imageFetcher) dropUnused(ctx context.Context) {
	if f == nil {
		return
	}
	dropper, ok := f.taker.(interface{ DropUnusedImages(context.Context) error })
	if !ok {
		return
	}
	if err := dropper.DropUnusedImages(ctx); err != nil && ctx.Err() == nil {
		f.log.Warn("the unused images were not removed", "why", err)
	}
}

// lacks reports whether root is an image that must be fetched first.
func (f *imageFetcher) lacks(ctx context.Context, root string) (bool, error) {
	if f == nil || root == sandbox.HostRoot {
		return false, nil
	}
	here, err := f.taker.Roots(ctx)
	if err != nil {
		return false, fmt.Errorf("listing the sandbox's root file systems: %w", err)
	}
	return !slices.Contains(here, root), nil
}

// ensure fetches the image named root, unless the sandbox already has it. An error wraps errUnfit
// if the image itself is at fault.
func (f *imageFetcher) ensure(ctx context.Context, root string) error {
	if lacks, err := f.lacks(ctx, root); err != nil || !lacks {
		return err
	}
	began := time.Now()
	img, size, err := f.image(ctx, root)
	if err != nil {
		return fmt.Errorf("fetching image %s: %w", root, err)
	}
	got, err := f.taker.TakeImage(ctx, img)
	if err == nil && got != root {
		err = fmt.Errorf("%w: the farm sent image %s instead of the requested image", errUnfit, got)
	}
	if err != nil {
		if errors.Is(err, sandbox.ErrRefused) {
			err = fmt.Errorf("%w: %w", errUnfit, err)
		}
		return fmt.Errorf("unpacking image %s: %w", root, err)
	}
	f.log.Info("image fetched", "image", root, "bytes", size, "ms", time.Since(began).Milliseconds())
	return nil
}

// provide fetches an image if necessary, and lets the sandbox prepare it for a profile. Calling it first keeps both
// steps out of the command's time.
func (f *imageFetcher) provide(ctx context.Context, root string, p sandbox.Profile) error {
	if f == nil || root == sandbox.HostRoot {
		return nil
	}
	if err := f.ensure(ctx, root); err != nil {
		return err
	}
	preparer, ok := f.taker.(interface {
		PrepareImage(context.Context, string, sandbox.Profile) error
	})
	if !ok {
		return nil
	}
	// A refusal is left to the run, which fetches an image that has left meanwhile.
	if err := preparer.PrepareImage(ctx, root, p); !errors.Is(err, sandbox.ErrRefused) {
		return err
	}
	return nil
}

// refetchingRunner is a runner that fetches an image again if the sandbox has removed it since the worker checked. A
// sandbox refuses such a run before its command starts, so repeating the run is safe.
type refetchingRunner struct {
	sandbox.Runner
	images *imageFetcher
}

// Run implements sandbox.Runner. It repeats any refused run in an image once, because another run may have fetched the
// image already.
func (r refetchingRunner) Run(ctx context.Context, s sandbox.Spec) (sandbox.Result, error) {
	res, err := r.Runner.Run(ctx, s)
	if s.Root == sandbox.HostRoot || !errors.Is(err, sandbox.ErrRefused) {
		return res, err
	}
	if err := r.images.ensure(ctx, s.Root); err != nil {
		return sandbox.Result{}, err
	}
	return r.Runner.Run(ctx, s)
}

// image looks up an image by name in the farm. The worker trusts only the name. The
// config must have the digest in that name, and the sandbox checks the layers against
// the config.
func (f *imageFetcher) image(ctx context.Context, root string) (sandbox.Image, int64, error) {
	found, err := f.find(ctx, root)
	if err != nil {
		return sandbox.Image{}, 0, err
	}
	name, err := digest.Parse(root)
	if err != nil {
		return sandbox.Image{}, 0, err
	}
	config, err := cas.NewDigest(name.Encoded(), int64(found.ConfigBytes))
	if err != nil {
		return sandbox.Image{}, 0, err
	}
	layers, total := make([]cas.Digest, 0, len(found.Layers)), config.Size
	for _, l := range found.Layers {
		if len(l.Digest) != 32 {
			return sandbox.Image{}, 0, errors.New("the farm returned an image layer without a valid digest")
		}
		layers = append(layers, cas.OfSum([32]byte(l.Digest), int64(l.Bytes)))
		total += int64(l.Bytes)
	}
	img, err := engine.StoredImage(ctx, f.store, config, layers)
	if err != nil {
		return sandbox.Image{}, 0, err
	}
	return img, total, nil
}
