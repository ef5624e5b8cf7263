package docker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/image"

	"gavel/sandbox"
	"gavel/sandbox/container"
	"gavel/sandbox/rootfs"
)

// TakeImage loads an image into the engine, unless the engine has it. If Config.ImageBytes
// needs that, it removes other images that this owner took, those first that were not used
// for the longest time.
func (r *Runner) TakeImage(ctx context.Context, img sandbox.Image) (string, error) {
	if err := r.enter(); err != nil {
		return "", err
	}
	defer r.running.Done()
	select { // one at a time, so that each counts the images of the others
	case r.takes <- struct{}{}:
	case <-ctx.Done():
		return "", ctx.Err()
	}
	defer func() { <-r.takes }()

	root := img.Root()
	here, err := r.here(ctx, root)
	if err != nil {
		return "", err
	}
	r.touch(root)
	if here {
		return root, nil
	}
	var size int64
	for _, l := range img.Layers {
		size += max(l.Size, 0)
	}
	if r.config.ImageBytes > 0 && size > r.config.ImageBytes {
		return "", container.Unavailable(fmt.Errorf("image %s takes %d bytes, but this worker keeps at most %d bytes of images; raise that limit, or use a smaller image", root, size, r.config.ImageBytes))
	}
	if err := r.makeRoom(ctx, size, root); err != nil {
		return "", err
	}
	if _, err := r.load(ctx, img, rootfs.DockerTag(root)); err != nil {
		return "", err
	}
	if err := r.adopt(ctx, root); err != nil {
		return "", err
	}
	return root, r.makeRoom(ctx, 0, root) // the size of the unpacked image is known only now
}

// here returns whether the engine has an image. If another owner took it, here tags it for
// this owner, too, so that it stays when the other owner removes it. An image that a person
// loaded is used but never tagged, because removing gavel's tag could then delete the
// person's image.
func (r *Runner) here(ctx context.Context, root string) (bool, error) {
	found := image.InspectResponse{}
	err := r.retry(ctx, "looking for image "+root, func(ctx context.Context) (err error) {
		found, err = r.inspect(ctx, root)
		return err
	})
	switch {
	case cerrdefs.IsNotFound(err):
		return false, nil
	case err != nil:
		return false, err
	}
	if _, taken := rootOfTags(found.RepoTags); taken || slices.Contains(found.RepoTags, rootfs.DockerTag(root)) {
		err := r.adopt(ctx, root)
		if cerrdefs.IsNotFound(err) { // its owner removed it just now
			return false, nil
		}
		return err == nil, err
	}
	return true, nil
}

// adopt tags an image as this owner's, and removes the tag with which it was loaded.
func (r *Runner) adopt(ctx context.Context, root string) error {
	return r.retry(ctx, "tagging image "+root, func(ctx context.Context) error {
		found, err := r.inspect(ctx, root)
		if cerrdefs.IsNotFound(err) {
			found, err = r.engine.ImageInspect(ctx, rootfs.DockerTag(root))
		}
		if err != nil {
			return err
		}
		if err := r.engine.ImageTag(ctx, found.ID, r.tag(root)); err != nil {
			return err
		}
		return r.untag(ctx, rootfs.DockerTag(root))
	})
}

func (r *Runner) untag(ctx context.Context, tag string) error {
	_, err := r.engine.ImageRemove(ctx, tag, image.RemoveOptions{})
	if cerrdefs.IsNotFound(err) {
		return nil
	}
	return err
}

// makeRoom removes images of this owner until more bytes fit, those first that were not
// used for the longest time. It never removes keep and images in use. If these leave too
// little room, it returns an error.
func (r *Runner) makeRoom(ctx context.Context, more int64, keep string) error {
	if r.config.ImageBytes == 0 {
		return nil
	}
	var mine []held
	err := r.retry(ctx, "listing images", func(ctx context.Context) error {
		all, err := r.taken(ctx)
		mine = slices.DeleteFunc(all, func(h held) bool { return !slices.Contains(h.tags, r.tag(h.root)) })
		return err
	})
	if err != nil {
		return err
	}
	total := more
	for _, h := range mine {
		total += h.bytes
	}
	slices.SortFunc(mine, func(a, b held) int { return cmp.Compare(r.lastUse(a.root), r.lastUse(b.root)) })
	for _, h := range mine {
		if total <= r.config.ImageBytes {
			return nil
		}
		if h.root == keep || !r.letGo(h.root) {
			continue
		}
		if err := r.dropSpareOf(ctx, h.root); err != nil {
			return container.Unavailable(err)
		}
		if err := r.untag(ctx, r.tag(h.root)); err == nil {
			total -= h.bytes
		} else if !cerrdefs.IsConflict(err) { // another container needs the image
			return container.Unavailable(fmt.Errorf("removing image %s: %w", h.root, err))
		}
	}
	if more > 0 && total > r.config.ImageBytes {
		return container.Unavailable(fmt.Errorf("the image needs %d bytes, but the images in use leave too little room within this worker's image limit of %d bytes; try again later", more, r.config.ImageBytes))
	}
	return nil
}

// dropImages removes this owner's tags from all images. The engine refuses to remove the last
// tag of an image that a container uses. That tag stays, which is no error.
func (r *Runner) dropImages() error {
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	all, err := r.taken(ctx)
	for _, h := range all {
		if tag := r.tag(h.root); slices.Contains(h.tags, tag) {
			if untagErr := r.untag(ctx, tag); !cerrdefs.IsConflict(untagErr) {
				err = errors.Join(err, untagErr)
			}
		}
	}
	if err != nil {
		return fmt.Errorf("removing images from the Docker engine: %w", err)
	}
	return nil
}

// touch records that an image is used now.
func (r *Runner) touch(root string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.uses[root] = time.Now().UnixNano()
}

// lastUse returns when an image was last used, as far as this process knows.
func (r *Runner) lastUse(root string) int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.uses[root]
}

// use keeps an image from being removed until done is called.
func (r *Runner) use(root string) (done func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.uses[root] = time.Now().UnixNano()
	r.users[root]++
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.users[root]--; r.users[root] == 0 {
			delete(r.users, root)
		}
	}
}

// letGo forgets an image and returns true, unless the image is in use.
func (r *Runner) letGo(root string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.users[root] > 0 {
		return false
	}
	r.images.Remove(root)
	delete(r.uses, root)
	return true
}

// adoptOrphans tags the images that an earlier worker loaded but did not tag.
func (r *Runner) adoptOrphans(ctx context.Context) error {
	var roots []string
	err := r.retry(ctx, "listing images", func(ctx context.Context) (err error) {
		roots, err = r.orphans(ctx)
		return err
	})
	for _, root := range roots {
		if adoptErr := r.adopt(ctx, root); !cerrdefs.IsNotFound(adoptErr) { // another worker may have tagged it already
			err = errors.Join(err, adoptErr)
		}
	}
	return err
}
