package image

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/opencontainers/go-digest"
	imagespec "github.com/opencontainers/image-spec/specs-go/v1"

	"gavel/internal/ociimage"
	"gavel/sandbox"
)

// ociIndex is the file in an OCI layout that lists its images.
const ociIndex = "index.json"

// blobs reads the content that OCI descriptors refer to, from a layout or a registry.
type blobs interface {
	// manifest returns a manifest or index of at most maxManifestBytes. The caller checks
	// its digest.
	manifest(ctx context.Context, d imagespec.Descriptor) ([]byte, error)
	// blob opens a config or layer in its stored form. The error wraps fs.ErrNotExist if
	// there is none.
	blob(ctx context.Context, d imagespec.Descriptor) (io.ReadCloser, error)
}

// layout is an OCI layout in a directory or an archive.
type layout struct{ files members }

func (l *layout) manifest(_ context.Context, d imagespec.Descriptor) ([]byte, error) {
	name, err := ociimage.BlobName(d.Digest)
	if err != nil {
		return nil, err
	}
	return read(l.files, name, maxManifestBytes)
}

func (l *layout) blob(_ context.Context, d imagespec.Descriptor) (io.ReadCloser, error) {
	name, err := ociimage.BlobName(d.Digest)
	if err != nil {
		return nil, err
	}
	r, _, err := l.files.member(name)
	return r, err
}

// openOCI opens an OCI layout. If rest ends with @sha256:..., only that image is read.
func openOCI(ctx context.Context, r *reader, rest string) error {
	p, chosen := rest, ""
	if at := strings.LastIndex(rest, "@sha256:"); at >= 0 {
		p, chosen = rest[:at], rest[at+1:]
	}
	info, err := os.Stat(p)
	if err != nil {
		return err
	}
	if info.IsDir() {
		root, err := os.OpenRoot(p)
		if err != nil {
			return err
		}
		r.source.close = append(r.source.close, root.Close)
		return readOCI(ctx, r, &layout{directory{root}}, digest.Digest(chosen))
	}
	t, err := openTarball(ctx, r, p)
	if err != nil {
		return err
	}
	return readOCI(ctx, r, &layout{t}, digest.Digest(chosen))
}

// readOCI reads the image in a layout that is for this machine, or the one that was chosen.
func readOCI(ctx context.Context, r *reader, l *layout, chosen digest.Digest) error {
	picked, err := r.pickIn(ctx, l, chosen)
	if err != nil {
		return err
	}
	return r.readManifest(ctx, recordingBlobs{l, r}, picked)
}

// pickIn returns the descriptor of the manifest in a layout that is for this machine, or that has the chosen digest.
func (r *reader) pickIn(ctx context.Context, l *layout, chosen digest.Digest) (none imagespec.Descriptor, _ error) {
	b, err := read(l.files, ociIndex, maxManifestBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return none, refuse("the image has no %s, so it is not an OCI layout", ociIndex)
	}
	if err != nil {
		return none, err
	}
	r.note(b)
	var index imagespec.Index
	if err := json.Unmarshal(b, &index); err != nil {
		return none, refuse("the image's %s is not a valid OCI index: %v", ociIndex, err)
	}
	p := &picker{from: recordingBlobs{l, r}, arch: r.arch(), chosen: chosen, seen: map[digest.Digest]bool{}}
	if err := p.walk(ctx, index.Manifests, 1); err != nil {
		return none, err
	}
	return p.pick("write oci:PATH@DIGEST with the digest of one")
}

// fetchManifest returns a manifest and checks its digest.
func fetchManifest(ctx context.Context, from blobs, d imagespec.Descriptor) ([]byte, error) {
	b, err := from.manifest(ctx, d)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, refuse("the image is incomplete: manifest %s is missing; create or download the image again", d.Digest)
	}
	if err != nil {
		return nil, err
	}
	if err := matches(b, d); err != nil {
		return nil, err
	}
	return b, nil
}

func matches(b []byte, d imagespec.Descriptor) error {
	if _, err := ociimage.BlobName(d.Digest); err != nil {
		return err
	}
	if got := digest.FromBytes(b); got != d.Digest {
		return refuse("blob %s is damaged or forged: its content has the digest %s; download the image again", d.Digest, got)
	}
	return nil
}

// readManifest reads the image of one manifest.
func (r *reader) readManifest(ctx context.Context, from blobs, d imagespec.Descriptor) error {
	b, err := fetchManifest(ctx, from, d)
	if err != nil {
		return err
	}
	var m imagespec.Manifest
	if err := json.Unmarshal(b, &m); err != nil {
		return refuse("manifest %s is not valid: %v", d.Digest, err)
	}
	config, err := readConfig(ctx, from, m.Config)
	if err != nil {
		return err
	}
	if _, err := checkLayers(config, len(m.Layers)); err != nil {
		return err
	}
	r.source.Image.Config = config
	for _, l := range m.Layers {
		layer, err := r.blobLayer(ctx, from, l)
		if err != nil {
			return err
		}
		if err := r.add(layer); err != nil {
			return err
		}
	}
	return nil
}

func readConfig(ctx context.Context, from blobs, d imagespec.Descriptor) ([]byte, error) {
	if !isConfig[d.MediaType] {
		return nil, refuse("the config has type %q, so this artifact is not a container image", d.MediaType)
	}
	if d.Size < 0 || d.Size > sandbox.MaxImageConfigBytes {
		return nil, refuse("the image's config has %d bytes; at most %d are allowed", d.Size, sandbox.MaxImageConfigBytes)
	}
	r, err := from.blob(ctx, d)
	if err != nil {
		return nil, explainMissing(err, "config", d.Digest.String())
	}
	defer r.Close()
	b, err := io.ReadAll(io.LimitReader(r, sandbox.MaxImageConfigBytes+1))
	if err != nil && int64(len(b)) < d.Size {
		return nil, fmt.Errorf("reading the image's config: %w", err)
	}
	return b, matches(b, d) // the client of a registry may have checked the digest already
}

// blobLayer decompresses a layer to a temporary file, and checks the digest of the stored
// form meanwhile.
func (r *reader) blobLayer(ctx context.Context, from blobs, d imagespec.Descriptor) (sandbox.Layer, error) {
	if isForeign(d) {
		return sandbox.Layer{}, refuse("layer %s is a foreign layer, which may not be redistributed and is not stored with the image; build the image on a base without such layers", d.Digest)
	}
	if !isLayer[d.MediaType] {
		return sandbox.Layer{}, refuse("layer %s has media type %q, which is not a supported layer format", d.Digest, d.MediaType)
	}
	if _, err := ociimage.BlobName(d.Digest); err != nil {
		return sandbox.Layer{}, err
	}
	if d.Size < 0 || d.Size > r.left {
		return sandbox.Layer{}, refuse("layer %s has %d bytes, but only %d bytes of the image size limit remain", d.Digest, d.Size, r.left)
	}
	in, err := from.blob(ctx, d)
	if err != nil {
		return sandbox.Layer{}, explainMissing(err, "layer", d.Digest.String())
	}
	defer in.Close()
	r.progress(fmt.Sprintf("reading layer %s, %d bytes", d.Digest, d.Size))
	verifier, stored := d.Digest.Verifier(), &counter{}
	s, err := r.spool(ctx, io.TeeReader(io.LimitReader(in, d.Size+1), io.MultiWriter(verifier, stored)), r.left)
	if err != nil && stored.bytes < d.Size {
		return sandbox.Layer{}, err
	}
	if stored.bytes != d.Size || !verifier.Verified() { // the client of a registry may have found that already
		return sandbox.Layer{}, refuse("layer %s is damaged or forged: its content has a different digest; download the image again", d.Digest)
	}
	if err != nil {
		return sandbox.Layer{}, err
	}
	return s.layer(), nil
}
