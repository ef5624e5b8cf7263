package docker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/image"
	"github.com/moby/moby/client"

	"gavel/internal/base/hostos"
	"gavel/sandbox"
	"gavel/sandbox/container"
	"gavel/sandbox/rootfs"
)

// TakeImage loads an image into the engine and tags it for this runner's owner. If Config.ImageBytes or the inodes of
// the engine's disk require it, TakeImage removes the owner's least recently used images.
//
// It reads the layers even if a person has put the same image into the engine. Otherwise the config of a private image
// would be enough to run commands in it.
func (r *Runner) TakeImage(ctx context.Context, img sandbox.Image) (string, error) {
	if err := r.enter(); err != nil {
		return "", err
	}
	defer r.running.Done()
	root := img.Root()
	if err := r.ensureImage(ctx, root, func(load func(sandbox.Image) error) error { return load(img) }); err != nil {
		return "", err
	}
	return root, nil
}

// ensureImage makes the named image available under this owner's tag. If no runner has loaded the image, it calls provide,
// which must pass the image to load.
func (r *Runner) ensureImage(ctx context.Context, name string, provide func(load func(sandbox.Image) error) error) error {
	select { // one at a time, so that each counts the images of the others
	case r.takes <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-r.takes }()
	r.touch(name)
	if shared, err := r.tagIfLoaded(ctx, name); err != nil || shared {
		return err
	}
	return provide(func(img sandbox.Image) error { return r.add(ctx, name, img) })
}

// tagIfLoaded adds this owner's tag to an image that any runner has already loaded, and reports whether it did. The image
// then stays when the other owner removes its tag.
func (r *Runner) tagIfLoaded(ctx context.Context, name string) (bool, error) {
	all, err := r.list(ctx)
	if err != nil {
		return false, err
	}
	orphan := rootfs.DockerTag(name) // an earlier release loaded images under this tag, and may have been killed then
	i := slices.IndexFunc(all, func(i image.Summary) bool {
		return slices.ContainsFunc(i.RepoTags, func(tag string) bool { return tag == orphan || nameOfTag(tag) == name })
	})
	if i < 0 {
		return false, nil
	}
	err = r.retry(ctx, "tagging image "+name, func(ctx context.Context) error {
		if _, err := r.engine.ImageTag(ctx, client.ImageTagOptions{Source: all[i].ID, Target: r.tag(name)}); err != nil {
			return err
		}
		return r.untag(ctx, orphan)
	})
	if cerrdefs.IsNotFound(err) { // its owner removed it just now
		return false, nil
	}
	return err == nil, err
}

// add makes room for an image, and loads its layers under this owner's tag for name. The engine never gets the image's
// own config, because it would act on fields that other sandboxes ignore.
func (r *Runner) add(ctx context.Context, name string, img sandbox.Image) error {
	if err := img.Validate(runtime.GOARCH); err != nil {
		return err
	}
	size := archiveBytes(img)
	if r.config.ImageBytes > 0 && size > r.config.ImageBytes {
		return container.Unavailable(fmt.Errorf("image %s takes %d bytes, but this worker keeps at most %d bytes of images; raise that limit, or use a smaller image", name, size, r.config.ImageBytes))
	}
	if err := r.makeRoom(ctx, size, name); err != nil {
		return err
	}
	r.images.Remove(name + oneUserSuffix) // the copy may have lost its tag too
	r.images.Remove(name)
	if _, err := r.load(ctx, imageOf(img.Layers...), r.tag(name)); err != nil {
		return err
	}
	return r.makeRoom(ctx, 0, name) // the size of the unpacked image is known only now
}

func (r *Runner) untag(ctx context.Context, tag string) error {
	_, err := r.engine.ImageRemove(ctx, tag, client.ImageRemoveOptions{})
	if cerrdefs.IsNotFound(err) {
		return nil
	}
	return err
}

// makeRoom removes this owner's images until another `more` bytes fit, and the engine's disk has enough inodes for
// them. It never removes the image `keep` or images in use, and returns an error if these leave too little space.
func (r *Runner) makeRoom(ctx context.Context, more int64, keep string) error {
	exceeds := func(held int64) bool { return r.config.ImageBytes > 0 && held+more > r.config.ImageBytes }
	held, err := r.dropWhile(ctx, keep, func(held int64) bool { return exceeds(held) || hostos.InodesOf(r.dataDir).ShortForImage(more) })
	if err == nil && more > 0 && exceeds(held) {
		return container.Unavailable(fmt.Errorf("the image needs %d bytes, but the images in use leave too little room within this worker's image limit of %d bytes; try again later", more, r.config.ImageBytes))
	}
	return err
}

// DropUnusedImages removes the images that TakeImage added and that no command uses. Call it when the disk is full.
func (r *Runner) DropUnusedImages(ctx context.Context) error {
	if err := r.enter(); err != nil {
		return err
	}
	defer r.running.Done()
	_, err := r.dropWhile(ctx, "", func(int64) bool { return true })
	return err
}

// dropWhile removes this owner's unused images, the least recently used first, while needed returns true. It never
// removes the image `keep`. needed receives the total size of the owner's images, and dropWhile returns the total size
// that remains.
func (r *Runner) dropWhile(ctx context.Context, keep string, needed func(held int64) bool) (total int64, _ error) {
	all, err := r.list(ctx)
	if err != nil {
		return 0, err
	}
	mine := r.ownImages(all)
	for _, h := range mine {
		total += h.bytes
	}
	slices.SortFunc(mine, func(a, b ownedImage) int { return cmp.Compare(r.lastUse(a.name), r.lastUse(b.name)) })
	for _, h := range mine {
		if !needed(total) {
			break
		}
		if h.name == keep || !r.forgetIfUnused(h.name) {
			continue
		}
		if err := r.dropSpareOf(ctx, h.name); err != nil {
			return 0, container.Unavailable(err)
		}
		err := r.retry(ctx, "removing image "+h.name, func(ctx context.Context) error { return r.untag(ctx, r.tag(h.name)) })
		if err == nil {
			total -= h.bytes
		} else if !cerrdefs.IsConflict(err) { // another container needs the image
			return 0, err
		}
	}
	return total, nil
}

// dropImages removes this owner's tags from all images. The engine refuses to remove the last
// tag of an image that a container uses. That tag stays, which is no error.
func (r *Runner) dropImages() error {
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	all, err := r.list(ctx)
	for _, h := range r.ownImages(all) {
		if untagErr := r.untag(ctx, r.tag(h.name)); !cerrdefs.IsConflict(untagErr) {
			err = errors.Join(err, untagErr)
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

// forgetIfUnused removes an image from the runner's caches and returns true, unless the image is in use. An image's copy without
// volumes counts as in use while its original is.
func (r *Runner) forgetIfUnused(root string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.users[root] > 0 || r.users[strings.TrimSuffix(root, noVolumesSuffix)] > 0 {
		return false
	}
	r.images.Remove(root)
	delete(r.uses, root)
	return true
}
