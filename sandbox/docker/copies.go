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
	"strings"

	engineimage "github.com/moby/moby/api/types/image"

	"gavel/sandbox"
	"gavel/sandbox/container"
	"gavel/sandbox/image"
	"gavel/sandbox/rootfs"
)

// If the engine cannot show an image as the native sandbox does, commands run in a copy of that image. A copy counts
// against Config.ImageBytes.

// These suffixes end the names of modified copies of an image.
const (
	oneUserSuffix = "-one-user"
	// noVolumesSuffix marks a copy of an image with the same layers but without volumes or ports. Only an image that a
	// person or an earlier release has loaded can have those.
	noVolumesSuffix = "-no-volumes"
)

// originalOf returns the name of the image that a copy was made from. It returns other names unchanged.
func originalOf(name string) string {
	return strings.TrimSuffix(strings.TrimSuffix(name, oneUserSuffix), noVolumesSuffix)
}

// copyKind says how an image is copied.
type copyKind struct {
	suffix  string
	purpose string // for messages
	// provide creates the modified copy of the engine's image with the given id, and passes it to load. It may leave files
	// in copyDir.
	provide func(ctx context.Context, id string, load func(sandbox.Image) error) error
}

// PrepareImage makes a modified copy of the image named root, if the sandbox profile p needs one. For example, a
// profile may need all files to belong to one user.
//
// Run would make the copy too, but that takes about as long as loading the image. Calling PrepareImage first keeps this
// time out of the command's time.
func (r *Runner) PrepareImage(ctx context.Context, root string, p sandbox.Profile) error {
	if err := r.enter(); err != nil {
		return err
	}
	defer r.running.Done()
	defer r.use(root)()
	_, err := r.imageFor(ctx, root, p)
	return err
}

// imageFor returns the image in which commands with this root and profile run, which may be a modified copy. The caller
// must have marked root as in use with Runner.use.
func (r *Runner) imageFor(ctx context.Context, root string, p sandbox.Profile) (imageFacts, error) {
	original, err := r.image(ctx, root)
	switch {
	case err != nil:
		return imageFacts{}, err
	case p.OneUser:
		return r.copyOf(ctx, root, original.id, copyKind{oneUserSuffix, "for a sandbox with one user", r.withCopyForOneUser})
	case original.hasVolumes:
		return r.copyOf(ctx, root, original.id, copyKind{noVolumesSuffix, "without its volumes", r.withSaved}) // add drops the config
	case original.hasOddPorts:
		return r.copyOf(ctx, root, original.id, copyKind{noVolumesSuffix, "without its ports", r.withSaved})
	}
	return original, nil
}

// copyOf returns a modified copy of the image named root, whose id in the engine is given. It creates the copy if the
// engine does not have it.
func (r *Runner) copyOf(ctx context.Context, root, id string, kind copyKind) (imageFacts, error) {
	name := root + kind.suffix
	defer r.use(name)()
	if facts, known := r.images.Get(name); known {
		return facts, nil
	}
	err := r.ensureImage(ctx, name, func(load func(sandbox.Image) error) error { return r.copyIfItFits(ctx, root, id, kind, load) })
	if errors.Is(err, errCopyTooLarge) {
		return imageFacts{}, err
	}
	if err != nil {
		r.images.Remove(root) // it may have left the engine
		if _, gone := r.image(ctx, root); errors.Is(gone, sandbox.ErrRefused) {
			return imageFacts{}, gone
		}
		return imageFacts{}, fmt.Errorf("copying image %s %s: %w", root, kind.purpose, err)
	}
	return r.image(ctx, name)
}

// errCopyTooLarge means that an image's copy does not fit, even if all other images are removed.
var errCopyTooLarge = container.Refuse("the image's copy exceeds this worker's limit for images")

// copyIfItFits calls copyImage if the copy fits within Config.ImageBytes. root is the original's name, and id is its id
// in the engine. The copy is first assumed to be as large as the original. If it turns out too large, its size is
// cached so that the next call fails early.
func (r *Runner) copyIfItFits(ctx context.Context, root, id string, kind copyKind, load func(sandbox.Image) error) error {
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
			return fmt.Errorf("%w: image %s needs %d bytes with its copy %s, but the limit is %d; raise image_bytes, or use a smaller image", errCopyTooLarge, root, kept+copyBytes, kind.purpose, limit)
		}
		return nil
	}
	facts, known := r.images.Get(root)
	if err := check(cmp.Or(facts.copyBytes, expected)); err != nil {
		return err
	}
	return r.copyImage(ctx, id, kind, func(copied sandbox.Image) error {
		facts.copyBytes = archiveBytes(copied)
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

// copyImage creates a modified copy of the engine's image with the given id, and passes it to load. It then removes the
// temporary files.
func (r *Runner) copyImage(ctx context.Context, id string, kind copyKind, load func(sandbox.Image) error) error {
	err := kind.provide(ctx, id, load)
	err = errors.Join(err, rootfs.Remove(r.copyDir()))
	if err == nil || ctx.Err() != nil || errors.Is(err, sandbox.ErrRefused) || errors.Is(err, sandbox.ErrUnavailable) {
		return err
	}
	return container.Unavailable(err)
}

// withSaved exports the engine's image with the given id to copyDir, and calls use with it. It removes the export
// afterwards.
func (r *Runner) withSaved(ctx context.Context, id string, use func(sandbox.Image) error) error {
	if err := os.MkdirAll(r.copyDir(), 0o700); err != nil {
		return err
	}
	archive := filepath.Join(r.copyDir(), "saved.tar")
	if err := r.save(ctx, id, archive); err != nil {
		return fmt.Errorf("reading the image from the Docker engine: %w", err)
	}
	saved, err := image.Open(ctx, "docker-archive:"+archive, image.Options{TempDir: r.copyDir()})
	if err != nil {
		return err
	}
	err = use(saved.Image)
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
