package image

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"strings"

	"github.com/opencontainers/go-digest"
	imagespec "github.com/opencontainers/image-spec/specs-go/v1"

	"gavel/sandbox"
)

// dockerManifest is the file in a Docker archive that lists its images.
const dockerManifest = "manifest.json"

func openDockerArchive(ctx context.Context, r *reader, p string) error {
	t, err := openTarball(ctx, r, p)
	if err != nil {
		return err
	}
	return readDockerArchive(ctx, r, t)
}

// readDockerArchive reads what docker save wrote. Until Docker 25 that was a directory for
// each layer; since then it is an OCI layout that also has the old manifest.
func readDockerArchive(ctx context.Context, r *reader, m members) error {
	b, err := read(m, dockerManifest, maxManifestBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return refuse("the archive has no %s, so it is not from docker save; if it is an OCI archive, write oci: in front of its path", dockerManifest)
	}
	if err != nil {
		return err
	}
	var images []struct {
		Config   string
		RepoTags []string
		Layers   []string
	}
	if err := json.Unmarshal(b, &images); err != nil {
		return refuse("the archive's %s is not valid docker save JSON: %v", dockerManifest, err)
	}
	if len(images) != 1 {
		var tags []string
		for _, i := range images[:min(len(images), 20)] {
			tags = append(tags, strings.Join(i.RepoTags[:min(len(i.RepoTags), 1)], "")+" ("+i.Config+")")
		}
		return refuse("the archive has %d images, but must have exactly one: %q; save only one image with docker save -o FILE NAME:TAG", len(images), tags)
	}
	name, err := cleanName(images[0].Config)
	if err != nil {
		return err
	}
	config, err := read(m, name, sandbox.MaxImageConfigBytes)
	if err != nil {
		return explainMissing(err, "config", name)
	}
	names := images[0].Layers
	diffIDs, err := checkLayers(config, len(names))
	if err != nil {
		return err
	}
	r.source.Image.Config = config
	r.noteLayout(ctx, m)
	for n, name := range names {
		if name, err = cleanName(name); err != nil {
			return err
		}
		l, err := r.memberLayer(ctx, m, name)
		if err != nil {
			return explainMissing(err, "layer", name)
		}
		if l.DiffID == "" {
			l.DiffID = diffIDs[n] // the reader of the layer checks it
		}
		if err := r.add(l); err != nil {
			return err
		}
	}
	return nil
}

// explainMissing converts a not-exist error into a refusal that names the missing part of the image. It returns other errors
// unchanged.
func explainMissing(err error, what, name string) error {
	if errors.Is(err, fs.ErrNotExist) {
		return refuse("the image is incomplete: %s %s is missing; create or download the image again", what, name)
	}
	return err
}

// memberLayer returns the image layer that is stored in the archive under the given name. A compressed layer is
// decompressed to a temporary file, and hashed on the way. An uncompressed layer is not hashed, so its DiffID is empty.
func (r *reader) memberLayer(ctx context.Context, m members, name string) (sandbox.Layer, error) {
	in, size, err := m.member(name)
	if err != nil {
		return sandbox.Layer{}, err
	}
	defer in.Close()
	head := make([]byte, magicBytes)
	n, err := readFull(in, head)
	if err != nil {
		return sandbox.Layer{}, err
	}
	if compressionOf(head[:n]) == plain {
		return sandbox.Layer{Size: size, Open: plainLayer(m, name)}, nil
	}
	again, _, err := m.member(name)
	if err != nil {
		return sandbox.Layer{}, err
	}
	defer again.Close()
	r.progress("decompressing layer " + name)
	s, err := r.spool(ctx, again, r.left)
	if err != nil {
		return sandbox.Layer{}, err
	}
	return s.layer(), nil
}

// checkLayers returns the layer DiffIDs in an image's config. It fails unless there are exactly `given` of them, and at
// most sandbox.MaxImageLayers. Call it before any layer is read.
func checkLayers(config []byte, given int) ([]digest.Digest, error) {
	var c imagespec.Image
	if err := json.Unmarshal(config, &c); err != nil {
		return nil, refuse("the image's config is not a valid OCI image configuration: %v", err)
	}
	if given > sandbox.MaxImageLayers {
		return nil, refuse("the image has %d layers; at most %d are allowed: build it with fewer steps, or squash the layers", given, sandbox.MaxImageLayers)
	}
	if len(c.RootFS.DiffIDs) != given {
		return nil, refuse("the image's config lists %d layers, but its manifest lists %d", len(c.RootFS.DiffIDs), given)
	}
	return c.RootFS.DiffIDs, nil
}
