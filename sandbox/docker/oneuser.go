package docker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	engineimage "github.com/docker/docker/api/types/image"
	"github.com/opencontainers/go-digest"

	"gavel/sandbox"
	"gavel/sandbox/container"
	"gavel/sandbox/image"
	"gavel/sandbox/rootfs"
)

// Under a profile with one user, all files of an image belong to the command's user. The engine cannot show an image in
// that way, so the runner loads a copy with that owner. It unpacks the image as the native sandbox does, and so both show
// the same files. The copy counts against Config.ImageBytes.

// oneUserSuffix ends the name of an image's copy.
const oneUserSuffix = "-one-user"

// imageName returns the name of the image in which commands of a root and profile run.
func imageName(root string, p sandbox.Profile) string {
	if p.OneUser {
		return root + oneUserSuffix
	}
	return root
}

// PrepareImage makes the copy of an image that a profile needs, if it needs one. Run does that too, but copying takes about
// as long as taking the image, and a caller may not want to count that as the command's time.
func (r *Runner) PrepareImage(ctx context.Context, root string, p sandbox.Profile) error {
	if err := r.enter(); err != nil {
		return err
	}
	defer r.running.Done()
	defer r.use(root)()
	_, err := r.imageFor(ctx, root, p)
	return err
}

// imageFor returns the image in which commands of a root and profile run. The caller must use root.
func (r *Runner) imageFor(ctx context.Context, root string, p sandbox.Profile) (imageFacts, error) {
	original, err := r.image(ctx, root)
	if err != nil || !p.OneUser {
		return original, err
	}
	name := imageName(root, p)
	defer r.use(name)()
	if facts, known := r.images.Get(name); known {
		return facts, nil
	}
	err = r.take(ctx, name, func(load func(sandbox.Image) error) error { return r.copyIfItFits(ctx, root, original.id, load) })
	if errors.Is(err, errCopyTooLarge) {
		return imageFacts{}, err
	}
	if err != nil {
		r.images.Remove(root) // it may have left the engine
		if _, gone := r.image(ctx, root); errors.Is(gone, sandbox.ErrRefused) {
			return imageFacts{}, gone
		}
		return imageFacts{}, fmt.Errorf("copying image %s for a sandbox with one user: %w", root, err)
	}
	return r.image(ctx, name)
}

// errCopyTooLarge means that an image's copy does not fit, even if all other images are removed.
var errCopyTooLarge = container.Refuse("the image's copy for a sandbox with one user exceeds this worker's limit for images")

// copyIfItFits is copyImage for the image root, which has the engine's id. It first assumes that the copy is as large as
// the original. If the copy turns out larger and does not fit, the original's facts keep its size for the next call.
func (r *Runner) copyIfItFits(ctx context.Context, root, id string, load func(sandbox.Image) error) error {
	all, err := r.list(ctx)
	if err != nil {
		return err
	}
	var expected, kept int64 // a listed original does not count against the limit
	if i := slices.IndexFunc(all, func(i engineimage.Summary) bool { return i.ID == id }); i >= 0 {
		expected = all[i].Size
		if slices.Contains(all[i].RepoTags, r.tag(root)) {
			kept = expected
		}
	}
	check := func(copyBytes int64) error {
		if limit := r.config.ImageBytes; limit > 0 && kept+copyBytes > limit {
			return fmt.Errorf("%w: image %s needs %d bytes with its copy, but the limit is %d; raise image_bytes, or use a smaller image", errCopyTooLarge, root, kept+copyBytes, limit)
		}
		return nil
	}
	facts, known := r.images.Get(root)
	if err := check(cmp.Or(facts.copyBytes, expected)); err != nil {
		return err
	}
	return r.copyImage(ctx, id, func(copied sandbox.Image) error {
		facts.copyBytes = copied.Layers[0].Size
		err := check(facts.copyBytes)
		if err == nil {
			return load(copied)
		}
		if known {
			r.images.Add(root, facts)
		}
		return err
	})
}

// copyDir has the temporary files of the one copy that is being made.
func (r *Runner) copyDir() string { return filepath.Join(r.config.ScratchDir, "copying") }

// copyImage calls load with the copy of the engine's image id.
func (r *Runner) copyImage(ctx context.Context, id string, load func(sandbox.Image) error) error {
	layer, err := r.writeCopy(ctx, id)
	if err == nil {
		err = load(imageOf(layer))
	}
	err = errors.Join(err, rootfs.Remove(r.copyDir()))
	if err == nil || ctx.Err() != nil || errors.Is(err, sandbox.ErrRefused) || errors.Is(err, sandbox.ErrUnavailable) {
		return err
	}
	return container.Unavailable(err)
}

// writeCopy writes the files of the engine's image id as one layer, in copyDir.
func (r *Runner) writeCopy(ctx context.Context, id string) (sandbox.Layer, error) {
	if err := os.MkdirAll(r.copyDir(), 0o700); err != nil {
		return sandbox.Layer{}, err
	}
	tree, path := filepath.Join(r.copyDir(), "tree"), filepath.Join(r.copyDir(), "layer.tar")
	if err := r.unpack(ctx, id, tree); err != nil {
		return sandbox.Layer{}, err
	}
	file, err := os.Create(path)
	if err != nil {
		return sandbox.Layer{}, err
	}
	defer file.Close()
	sum := digest.SHA256.Digester()
	if err := rootfs.WriteLayerForOneUser(ctx, io.MultiWriter(file, sum.Hash()), tree); err != nil {
		return sandbox.Layer{}, err
	}
	size, err := file.Seek(0, io.SeekCurrent)
	open := func(context.Context) (io.ReadCloser, error) { return os.Open(path) }
	return sandbox.Layer{DiffID: sum.Digest(), Size: size, Open: open}, errors.Join(err, rootfs.Remove(tree))
}

// unpack unpacks the engine's image id to the directory tree.
func (r *Runner) unpack(ctx context.Context, id, tree string) error {
	archive := filepath.Join(r.copyDir(), "saved.tar")
	if err := r.save(ctx, id, archive); err != nil {
		return fmt.Errorf("reading the image from the Docker engine: %w", err)
	}
	saved, err := image.Open(ctx, "docker-archive:"+archive, image.Options{TempDir: r.copyDir()})
	if err != nil {
		return err
	}
	err = rootfs.Unpack(ctx, saved.Image, tree, rootfs.Options{})
	return errors.Join(err, saved.Close(), os.Remove(archive))
}

// save writes the engine's image id to a file, as docker save does.
func (r *Runner) save(ctx context.Context, id, path string) error {
	saving, stop := r.whileAnswering(ctx)
	defer stop()
	archive, err := r.engine.ImageSave(saving, []string{id})
	if err != nil {
		return err
	}
	defer archive.Close()
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, archive)
	return errors.Join(err, file.Close())
}
