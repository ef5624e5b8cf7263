package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/opencontainers/go-digest"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/api/storedaction"
	"gavel/cas"
	"gavel/cas/client"
	"gavel/cas/plaindir"
	"gavel/cas/tree"
	"gavel/internal/base/shortid"
	"gavel/internal/display/words"
	"gavel/internal/ociimage"
	"gavel/sandbox"
)

// AttestationsDir is the subdirectory in which DownloadInputs saves the attestations.
const AttestationsDir = "attestations"

type storedReader struct{ from cas.Opener }

// Read implements storedaction.Reader.
func (r storedReader) Read(ctx context.Context, d cas.Digest) ([]byte, error) {
	in, err := r.from.Open(ctx, d)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	return io.ReadAll(in)
}

// DownloadInputs writes everything that is needed to repeat a build into dir: the action, the command, the input
// tree, and the image as an OCI layout. It also writes the attestations with the earlier steps, and the delivered
// result's manifest for comparison. Files that dir already has are not fetched again.
func (f *Farm) DownloadInputs(ctx context.Context, id [32]byte, dir string) error {
	b, err := f.Farm().GetBuild(ctx, &gavelv1.GetBuildRequest{Build: id[:]})
	if err != nil {
		return fmt.Errorf("asking for build %s: %w", shortid.Of(id), refusal.Plain(err))
	}
	if len(b.ActionDigest) != 32 {
		return fmt.Errorf("the farm sent no valid action digest for build %s", shortid.Of(id))
	}
	store, err := f.blobs()
	if err != nil {
		return err
	}
	in, err := plaindir.Create(dir)
	if err != nil {
		return refusal.Because(err)
	}
	defer in.Close()
	a, err := storedaction.Action(ctx, storedReader{store}, cas.OfSum([32]byte(b.ActionDigest), int64(b.ActionBytes)))
	var files int
	if err == nil {
		if a.Withheld() != nil { // before the command is written, because a later step may fail
			f.Tell("warning: %s reveals the withheld command and its environment. Give that folder only to people who may read them", dir)
		}
		files, err = fetchInputs(ctx, store, in, a, b)
	}
	if err != nil {
		return fmt.Errorf("fetching the inputs of build %s: %w", shortid.Of(id), explainMissingInput(err))
	}
	root := "no image (the build used the machine's own tools)"
	if b.Platform != sandbox.HostRoot {
		root = "the image"
		if err := f.writeImage(ctx, dir, b.Platform); err != nil {
			return err
		}
	}
	timeout, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	saved, err := saveAttestationsTo(ctx, timeout, f, f.waitingSteps(), b, filepath.Join(dir, AttestationsDir))
	if err != nil {
		return err
	}
	saved.warn(f)
	f.TellDetail("wrote %s of inputs, %s and %s to %s", words.Count(files, "file"), root, words.Count(len(saved.bundles), "attestation"), dir)
	if len(saved.bundles) > 0 {
		f.Tell("anybody who has these files can repeat the build without the farm: gavel rebuild %s", saved.bundles[0])
	}
	return nil
}

// explainMissingInput adds the likely reasons to a "blob not found" error.
func explainMissingInput(err error) error {
	if errors.Is(err, cas.ErrNotFound) {
		return fmt.Errorf("%w: the farm keeps inputs only for its --retain period, and shows them only to the account that submitted the build", err)
	}
	return refusal.Plain(err)
}

// fetchInputs copies a build's action, inputs and delivered manifest into `in`, skipping blobs that are there. It
// returns the number of distinct input files.
func fetchInputs(ctx context.Context, store *client.Client, in *plaindir.Dir, a *action.Action, b *gavelv1.Build) (files int, err error) {
	loaded, err := tree.Load(ctx, store, a.InputRoot, tree.Limits{})
	if err != nil {
		return 0, err
	}
	all := append([]cas.Digest{a.Digest, a.Command}, loaded.Directories()...)
	all = append(all, loaded.Files()...)
	if b.Delivered && len(b.Manifest) == 32 {
		all = append(all, cas.OfSum([32]byte(b.Manifest), int64(b.ManifestBytes)))
	}
	missing, err := in.Missing(ctx, all)
	if err != nil {
		return 0, err
	}
	put := func(d cas.Digest, r io.Reader) error { return in.Put(ctx, d, r) }
	return len(loaded.Files()), store.Fetch(ctx, missing, put)
}

// storedImage opens the image with the digest `root` in the farm's store, and verifies that digest. `found` is nil
// if the store does not have the image.
func (f *Farm) storedImage(ctx context.Context, root string) (img sandbox.Image, found *gavelv1.Image, err error) {
	found, err = f.FindImage(ctx, root)
	if _, ok := errors.AsType[*refusal.Error](err); ok {
		return img, nil, nil
	}
	if err != nil {
		return img, nil, err
	}
	store, err := f.images()
	if err != nil {
		return img, nil, err
	}
	if img, err = imageIn(ctx, store, found); err != nil {
		return img, nil, fmt.Errorf("fetching image %s: %w", root, refusal.Plain(err))
	}
	if img.Root() != root {
		return img, nil, fmt.Errorf("the farm sent image %s instead of %s", img.Root(), root)
	}
	return img, found, nil
}

// writeImage copies an image from the farm's store into dir, as an OCI layout. If the store lacks the image, writeImage only tells the user.
func (f *Farm) writeImage(ctx context.Context, dir, root string) error {
	img, found, err := f.storedImage(ctx, root)
	if err != nil {
		return err
	}
	if found == nil {
		f.Tell("the farm's store does not have image %s: to build again, get this image elsewhere and give it with --image", root)
		return nil
	}
	f.Tell("fetching image %s, %s", root, words.Size(int64(found.Bytes)))
	return refusal.Plain(ociimage.WriteLayout(ctx, dir, img))
}

func imageIn(ctx context.Context, store cas.Store, found *gavelv1.Image) (sandbox.Image, error) {
	name, err := digest.Parse(found.Digest)
	if err != nil {
		return sandbox.Image{}, fmt.Errorf("the farm sent the invalid image digest %q: %w", found.Digest, err)
	}
	config, err := cas.NewDigest(name.Encoded(), int64(found.ConfigBytes))
	if err != nil {
		return sandbox.Image{}, err
	}
	var layers []cas.Digest
	for _, l := range found.Layers {
		if len(l.Digest) != 32 {
			return sandbox.Image{}, errors.New("the farm sent an image layer without a valid digest")
		}
		layers = append(layers, cas.OfSum([32]byte(l.Digest), int64(l.Bytes)))
	}
	return storedaction.Image(ctx, store, config, layers)
}
