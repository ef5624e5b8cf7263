package docker

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/opencontainers/go-digest"

	"gavel/sandbox"
	"gavel/sandbox/rootfs"
)

// Under a profile with one user, all files of an image belong to the command's user. The engine cannot show an image in
// that way, so the runner loads a copy with that owner. It unpacks the image as the native sandbox does, and so both show
// the same files.

// imageName returns the name of the image in which commands with profile p run. That is the one-user copy of root if p
// needs it, and otherwise root.
func imageName(root string, p sandbox.Profile) string {
	if p.OneUser {
		return root + oneUserSuffix
	}
	return root
}

// withCopyForOneUser creates a copy of the engine's image in which one user owns all files, and passes it to load.
func (r *Runner) withCopyForOneUser(ctx context.Context, id string, load func(sandbox.Image) error) error {
	layer, err := r.writeCopy(ctx, id)
	if err != nil {
		return err
	}
	return load(imageOf(layer))
}

// writeCopy flattens the engine's image with the given id into one layer in copyDir, in which one user owns all files.
func (r *Runner) writeCopy(ctx context.Context, id string) (sandbox.Layer, error) {
	tree, path := filepath.Join(r.copyDir(), "tree"), filepath.Join(r.copyDir(), "layer.tar")
	unpack := func(img sandbox.Image) error { return rootfs.Unpack(ctx, img, tree, rootfs.Options{}) }
	if err := r.withSaved(ctx, id, unpack); err != nil {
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
