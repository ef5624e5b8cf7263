package sandbox

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"runtime"

	"github.com/opencontainers/go-digest"
	imagespec "github.com/opencontainers/image-spec/specs-go/v1"
)

// Image is a root file system. Its name is the digest of its config, and the config names
// the layers by digest. So the name is enough to verify the whole image.
type Image struct {
	// Config is an OCI image configuration, as JSON. Only the platform and rootfs.diff_ids
	// have an effect.
	Config []byte
	// Layers are applied in this order, each over the earlier ones.
	Layers []Layer
}

// Layer is one layer, a tar archive with OCI whiteouts.
type Layer struct {
	// DiffID is the digest of the uncompressed archive, and Size is its length in bytes.
	DiffID digest.Digest
	Size   int64
	// Open returns a reader of the uncompressed archive. The caller must check the
	// content against DiffID, as Image.Read does.
	Open func(ctx context.Context) (io.ReadCloser, error)
}

// ImageTaker is a Runner that accepts images.
type ImageTaker interface {
	Runner
	// TakeImage adds an image to Roots, unless Roots already lists it, and returns the image's name.
	// After a failure, the runner's next TakeImage or New removes the leftovers. An error that wraps
	// ErrRefused means that the image is malformed, for another platform, or unsafe to unpack.
	TakeImage(ctx context.Context, img Image) (root string, err error)
}

// Root returns the image's name, which is the value for Spec.Root.
func (i Image) Root() string { return digest.FromBytes(i.Config).String() }

// These constants limit the size of an image.
const (
	MaxImageConfigBytes = 4 << 20  // Docker's limit
	MaxImageLayers      = 127      // the most layers that Docker's overlay can stack
	MaxImageBytes       = 64 << 30 // uncompressed, all layers together; larger than any toolchain
)

// Validate checks the image without reading its layers: the config must be valid, must be for Linux
// on the given architecture (runtime.GOARCH), and must list exactly the image's layers. Errors wrap
// ErrRefused.
func (i Image) Validate(architecture string) error {
	if len(i.Config) > MaxImageConfigBytes {
		return refuse("the image's config has %d bytes; at most %d are allowed", len(i.Config), MaxImageConfigBytes)
	}
	var c imagespec.Image
	if err := json.Unmarshal(i.Config, &c); err != nil {
		return refuse("the image's config is not a valid OCI image configuration: %v", err)
	}
	if c.OS != "linux" || c.Architecture != architecture {
		if architecture != runtime.GOARCH {
			return refuse("the image is for %s/%s, but linux/%s is wanted", c.OS, c.Architecture, architecture)
		}
		return refuse("the image is for %s/%s, but this machine runs linux/%s", c.OS, c.Architecture, architecture)
	}
	if len(i.Layers) > MaxImageLayers {
		return refuse("the image has %d layers; at most %d are allowed", len(i.Layers), MaxImageLayers)
	}
	if len(c.RootFS.DiffIDs) != len(i.Layers) {
		return refuse("the image's config lists %d layers, but the image has %d", len(c.RootFS.DiffIDs), len(i.Layers))
	}
	var total int64
	for n, l := range i.Layers {
		if c.RootFS.DiffIDs[n] != l.DiffID || l.DiffID.Validate() != nil || l.DiffID.Algorithm() != digest.SHA256 {
			return refuse("layer %d has digest %s, but the image's config lists %s", n+1, l.DiffID, c.RootFS.DiffIDs[n])
		}
		if l.Size < 0 || l.Size > MaxImageBytes-total {
			return refuse("the image's layers exceed %d bytes", int64(MaxImageBytes))
		}
		total += l.Size
	}
	return nil
}

// Read opens layer n. The reader returns an error at the end of the layer if the bytes do not match
// DiffID and Size; that error wraps ErrRefused.
func (i Image) Read(ctx context.Context, n int) (io.ReadCloser, error) {
	l := i.Layers[n]
	r, err := l.Open(ctx)
	if err != nil {
		return nil, fmt.Errorf("opening layer %s: %w", l.DiffID, err)
	}
	return &checkedLayer{layer: l, inner: r, verifier: l.DiffID.Verifier()}, nil
}

// checkedLayer reads a layer and checks its digest and size at the end.
type checkedLayer struct {
	layer    Layer
	inner    io.ReadCloser
	verifier digest.Verifier
	read     int64
}

func (c *checkedLayer) Read(p []byte) (int, error) {
	n, err := c.inner.Read(p)
	c.read += int64(n)
	if c.read > c.layer.Size {
		return 0, refuse("layer %s is larger than its declared size of %d bytes", c.layer.DiffID, c.layer.Size)
	}
	c.verifier.Write(p[:n]) // a hash never fails
	if err == io.EOF && (c.read != c.layer.Size || !c.verifier.Verified()) {
		return n, refuse("layer %s is damaged or forged: its content has a different digest", c.layer.DiffID)
	}
	return n, err
}

func (c *checkedLayer) Close() error { return c.inner.Close() }
