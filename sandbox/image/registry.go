package image

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/opencontainers/go-digest"
	imagespec "github.com/opencontainers/image-spec/specs-go/v1"

	"gavel/internal/base/httpretry"
	"gavel/internal/ociimage"
	"gavel/sandbox/image/internal/dial"
)

// isReference returns whether source, without docker:// before it, is the name of an image
// in a registry. The name must begin with a host, because a name without one is more likely
// a mistyped path.
func isReference(source string) bool {
	host, _, below := strings.Cut(source, "/")
	if !below || !strings.ContainsAny(host, ".:") && host != "localhost" {
		return false
	}
	_, err := name.ParseReference(source)
	return err == nil
}

// registry is one repository in a registry. It uses the credentials that docker login
// stored for this process's user, if there are any.
type registry struct {
	repository name.Repository
	puller     *remote.Puller
}

func (r *registry) manifest(ctx context.Context, d imagespec.Descriptor) ([]byte, error) {
	got, err := r.puller.Get(ctx, r.repository.Digest(d.Digest.String()))
	if err != nil {
		return nil, dial.Explain(err)
	}
	return got.Manifest, nil
}

func (r *registry) blob(ctx context.Context, d imagespec.Descriptor) (io.ReadCloser, error) {
	if _, err := ociimage.BlobName(d.Digest); err != nil {
		return nil, err
	}
	l, err := r.puller.Layer(ctx, r.repository.Digest(d.Digest.String()))
	if err != nil {
		return nil, dial.Explain(err)
	}
	b, err := l.Compressed()
	if err != nil {
		return nil, dial.Explain(err)
	}
	return &download{ReadCloser: b, open: l.Compressed}, nil
}

// download reads a blob from a registry. If the transfer breaks after its token or signed URL has expired, the blob is
// opened again.
type download struct {
	io.ReadCloser
	open         func() (io.ReadCloser, error)
	read, opened int64 // opened is the value of read at the last open
}

func (d *download) Read(p []byte) (int, error) {
	n, err := d.ReadCloser.Read(p)
	if d.read += int64(n); !errors.Is(err, httpretry.ErrExpired) || d.read == d.opened {
		return n, err
	}
	d.Close()
	again, err := d.open()
	if err != nil {
		return n, dial.Explain(err)
	}
	d.ReadCloser, d.opened = again, d.read
	_, err = io.CopyN(io.Discard, again, d.read)
	return n, err
}

// dialRegistry returns the repository of a reference. via may be nil.
func dialRegistry(source string, via http.RoundTripper) (name.Reference, *registry, error) {
	ref, puller, err := dial.Registry(source, via)
	if err != nil {
		return nil, nil, err
	}
	return ref, &registry{ref.Context(), puller}, nil
}

// openRegistry reads the image of a reference. If the reference stands for several images,
// it reads the one for this machine.
func openRegistry(ctx context.Context, r *reader, source string) error {
	ref, repository, err := dialRegistry(source, r.transport)
	if err != nil {
		return err
	}
	from := recordingBlobs{repository, r}
	r.progress("asking " + ref.Context().RegistryStr() + " for " + ref.Name())
	got, err := repository.puller.Get(ctx, ref)
	if err != nil {
		return dial.Explain(err)
	}
	top := imagespec.Descriptor{MediaType: string(got.MediaType), Digest: digest.Digest(got.Digest.String()), Size: got.Size}
	if isManifest[top.MediaType] {
		return r.readManifest(ctx, from, top)
	}
	p := &picker{from: from, arch: r.arch(), seen: map[digest.Digest]bool{}}
	if err := p.walk(ctx, []imagespec.Descriptor{top}, 0); err != nil {
		return err
	}
	picked, err := p.pick("write HOST/NAME@DIGEST with the digest of one")
	if err != nil {
		return err
	}
	return r.readManifest(ctx, from, picked)
}
