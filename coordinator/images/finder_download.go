package images

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/opencontainers/go-digest"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
	"gavel/internal/base/printable"
	"gavel/internal/ociimage"
	"gavel/internal/reapi/platform"
	"gavel/sandbox"
	"gavel/sandbox/image"
)

// Manifests finds the OCI manifests and indexes that identify one image. It looks among `documents` for those that
// resolve to the image with the digest `root` on this farm's architecture. It returns their digests, each marked as
// added by the account `by`.
func Manifests(root string, documents [][]byte, by [32]byte) (out []Manifest) {
	for _, raw := range ociimage.Naming(digest.Digest(root), runtime.GOARCH, documents) {
		out = append(out, Manifest{Digest: digest.FromBytes(raw).String(), By: by})
	}
	return out
}

// run performs a pull. Its error carries a gRPC status.
func (f *Finder) run(life context.Context, p *pull) (platform.Image, error) {
	ctx, cancel := context.WithTimeout(life, f.limits.time)
	defer cancel()
	img, err := f.fetch(ctx, p)
	switch {
	case err == nil:
		return f.describe(ctx, img)
	case life.Err() != nil:
		return platform.Image{}, errStopping
	case ctx.Err() != nil:
		err = fmt.Errorf("the pull took longer than %v", f.limits.time)
	}
	why := printable.Spaced(fmt.Sprintf("%.1000s", err)) // it has the registry's own words
	f.Log.Warn("an image was not pulled", "image", p.ref.Source(), "why", why)
	if code := status.Code(err); code == codes.Unavailable || code == codes.Aborted { // the farm's own store
		return platform.Image{}, err
	}
	return platform.Image{}, status.Errorf(codes.FailedPrecondition, "the farm cannot pull image %s: %s. You can add it from your own machine with `%s`", p.ref, why, p.ref.AddCommand())
}

// fetch resolves the pull's reference at the registry, and downloads the image unless the farm already has it.
func (f *Finder) fetch(ctx context.Context, p *pull) (*Image, error) {
	prefixes, err := f.requireAllowed(p.ref)
	if err != nil {
		return nil, err
	}
	from := image.NewPuller(prefixes)
	defer from.Close()
	pinned := p.ref
	if pinned.Digest == "" {
		asking, cancel := context.WithTimeout(ctx, f.limits.askTime)
		pinned.Digest, err = from.Digest(asking, p.ref.Source())
		cancel()
	}
	if err != nil && p.had != "" {
		f.Log.Warn("a tag keeps its image, because its registry does not say what it names", "image", p.ref.Source(), "why", err)
		return f.Registry.Find(p.had)
	}
	if err != nil {
		return nil, err
	}
	img, _ := f.Registry.ByDigest(pinned.Digest)
	if img != nil && img.Root() == p.had {
		return img, nil
	}
	close(p.moved)
	if img == nil || f.complete(ctx, img) != nil {
		if img, err = f.download(ctx, from, pinned, p.account); err != nil {
			return nil, err
		}
	}
	return img, f.Registry.PutPulled(ctx, p.ref, img, p.account, func() error {
		if _, err := f.requireAllowed(p.ref); err != nil {
			return err
		}
		return f.complete(ctx, img)
	})
}

// requireAllowed returns the list of allowed registries. It fails if the image's registry is not on that list.
func (f *Finder) requireAllowed(ref ociimage.Reference) ([]string, error) {
	prefixes, err := f.Registry.Allowed()
	if err == nil && !ref.Under(prefixes) {
		err = errors.New("the admin no longer allows its registry")
	}
	return prefixes, err
}

func (f *Finder) complete(ctx context.Context, img *Image) error {
	missing, err := f.Blobs.Missing(ctx, img.Blobs())
	if err == nil && len(missing) > 0 {
		err = fmt.Errorf("its blob %s was garbage-collected during the pull", missing[0])
	}
	return err
}

// download stores the blobs of an image that is named by a digest. Package image checks each part against that digest.
func (f *Finder) download(ctx context.Context, from *image.Puller, ref ociimage.Reference, by [32]byte) (*Image, error) {
	select {
	case f.pulls.turns <- struct{}{}:
		defer func() { <-f.pulls.turns }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	began := time.Now()
	if err := f.prepareTemp(); err != nil {
		return nil, err
	}
	src, err := from.Open(ctx, ref.Source(), f.limits.bytes, image.Options{TempDir: f.TempDir})
	if err != nil {
		return nil, err
	}
	defer src.Close()
	if _, err := platform.StoredImage(src.Image.Root(), src.Image.Config, 0); err != nil {
		return nil, err
	}
	img := &Image{
		Config: cas.Of(src.Image.Config), Platform: "linux/" + runtime.GOARCH, Source: ref.Source(), AddedBy: by,
		AddedWallMillis: time.Now().UnixMilli(), Manifests: Manifests(src.Image.Root(), src.Manifests, by),
	}
	if err := f.store(ctx, img, src.Image); err != nil {
		return nil, fmt.Errorf("storing it: %w", err)
	}
	f.Log.Info("image pulled", "source", img.Source, "image", img.Root(), "bytes", img.Bytes(), "ms", time.Since(began).Milliseconds())
	return img, nil
}

// store stores the blobs that the farm lacks, and sets img.Layers.
func (f *Finder) store(ctx context.Context, img *Image, from sandbox.Image) error {
	open := map[cas.Digest]func(context.Context) (io.ReadCloser, error){
		img.Config: func(context.Context) (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(from.Config)), nil },
	}
	for _, l := range from.Layers {
		d, err := cas.NewDigest(l.DiffID.Encoded(), l.Size)
		if err != nil {
			return err
		}
		img.Layers, open[d] = append(img.Layers, d), l.Open
	}
	missing, err := f.Blobs.Missing(ctx, img.Blobs())
	if err != nil {
		return err
	}
	for _, d := range missing {
		r, err := open[d](ctx)
		if err == nil {
			err = errors.Join(f.Blobs.Put(ctx, d, r), r.Close())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// prepareTemp creates TempDir, and removes the files that a coordinator left there when it was killed during a pull.
func (f *Finder) prepareTemp() error {
	left, _ := os.ReadDir(f.TempDir) // it may not exist yet
	for _, e := range left {
		if info, err := e.Info(); err == nil && time.Since(info.ModTime()) > 2*usualLimits.time {
			_ = os.RemoveAll(filepath.Join(f.TempDir, e.Name())) // the next pull tries again
		}
	}
	return os.MkdirAll(f.TempDir, 0o700)
}
