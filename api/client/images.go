package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/internal/base/lazyregexp"
	"gavel/internal/base/shortid"
	"gavel/internal/ociimage"
	"gavel/internal/project/upload"
	"gavel/sandbox"
)

// withoutPassword matches the "user:password@" part of a URL. That part is removed from an image's recorded source, because the source is public.
var withoutPassword = lazyregexp.New(`://[^/@\s]*@`)

// PutImage uploads those blobs of an image that the farm lacks, and registers the image under `name`. `source` says
// where the image came from. If gavel image gc removes a blob in the meantime, PutImage uploads that blob again.
func (f *Farm) PutImage(ctx context.Context, name, source string, img sandbox.Image) (*gavelv1.Image, error) {
	return f.PutImageWithManifests(ctx, name, source, img, nil)
}

// PutImageWithManifests is like PutImage, and also stores the OCI manifests and indexes that point to the image.
// The image can then also be looked up by a manifest or index digest.
func (f *Farm) PutImageWithManifests(ctx context.Context, name, source string, img sandbox.Image, manifests [][]byte) (*gavelv1.Image, error) {
	store, err := f.images()
	if err != nil {
		return nil, err
	}
	config := cas.Of(img.Config)
	q := &gavelv1.PutImageRequest{Name: name, Digest: img.Root(), ConfigBytes: uint64(config.Size), Source: withoutPassword.ReplaceAllString(source, "://"), Manifests: manifests}
	blobs := []cas.Blob{{Digest: config, Open: func() (io.ReadCloser, error) {
		return io.NopCloser(strings.NewReader(string(img.Config))), nil
	}}}
	for n, l := range img.Layers {
		d, err := cas.NewDigest(l.DiffID.Encoded(), l.Size)
		if err != nil {
			return nil, err
		}
		sum := d.Sum()
		q.Layers = append(q.Layers, &gavelv1.ImageLayer{Digest: sum[:], Bytes: uint64(l.Size)})
		blobs = append(blobs, cas.Blob{Digest: d, Open: func() (io.ReadCloser, error) { return img.Read(ctx, n) }})
	}
	const tries = 2
	for n := 1; ; n++ {
		if err := f.uploadMissing(ctx, name, store, blobs); err != nil {
			return nil, fmt.Errorf("uploading image %s: %w", name, refusal.Plain(err))
		}
		added, err := f.Farm().PutImage(ctx, q)
		if status.Code(err) == codes.FailedPrecondition && n < tries {
			continue
		}
		switch status.Code(err) {
		case codes.OK:
			return added, nil
		case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled, codes.Unknown:
			return nil, fmt.Errorf("adding the image: %w", refusal.Plain(err)) // the farm may have added the image anyway
		}
		return nil, refusal.Because(fmt.Errorf("the image was not added: %w", refusal.Plain(err)))
	}
}

func (f *Farm) uploadMissing(ctx context.Context, name string, store cas.Uploader, blobs []cas.Blob) error {
	var all []cas.Digest
	for _, b := range blobs {
		all = append(all, b.Digest)
	}
	missing, err := store.Missing(ctx, all)
	if err != nil {
		return err
	}
	var send []cas.Blob
	p := tree.Progress{Files: len(blobs), HashedFiles: len(blobs)}
	for _, b := range blobs {
		p.Bytes += b.Digest.Size
		if slices.Contains(missing, b.Digest) && !slices.ContainsFunc(send, func(x cas.Blob) bool { return x.Digest == b.Digest }) {
			send = append(send, b)
			p.BlobBytes += b.Digest.Size
		}
	}
	progress := &upload.Transfer{To: &f.Observer, Verb: upload.Uploading, Dir: "image " + name}
	progress.Show(p)
	err = store.Upload(ctx, send, func(d cas.Digest) {
		p.MovedBlobBytes += d.Size
		progress.Show(p)
	})
	progress.End(err == nil)
	return err
}

// resolveImage returns the digest of the image `ref` and the image's size in the farm's store. The size is 0 for "host"
// (no image). It is also 0 for a digest that the store lacks, because the workers must then have the image already.
func (f *Farm) resolveImage(ctx context.Context, ref string) (root string, bytes uint64, err error) {
	if ref == sandbox.HostRoot {
		return ref, 0, nil
	}
	found, err := f.FindImage(ctx, ref)
	var none *refusal.Error
	switch {
	case err == nil:
		return found.Digest, found.Bytes, nil
	case sandbox.ValidRoot(ref) && errors.As(err, &none): // the farm answered that it does not have the image
		return ref, 0, nil
	}
	return "", 0, err
}

// FindImage looks up an image by its name, its digest or the first digits of its digest. It warns the user if the name
// belongs to another account that is not a member of the farm.
func (f *Farm) FindImage(ctx context.Context, ref string) (*gavelv1.Image, error) {
	r, err := f.Farm().Images(ctx, &gavelv1.ImagesRequest{Image: ref})
	if digits := strings.TrimPrefix(ref, "sha256:"); status.Code(err) == codes.NotFound && shortid.Valid(digits) && !sandbox.ValidRoot(ref) {
		if img, err := f.imageWithPrefix(ctx, strings.ToLower(digits)); img != nil || err != nil {
			return img, err
		}
	}
	if status.Code(err) == codes.NotFound {
		return nil, refusal.Because(refusal.Plain(err))
	}
	if err != nil {
		return nil, fmt.Errorf("asking for image %s: %w", ref, refusal.Plain(err))
	}
	if len(r.Images) != 1 {
		return nil, errors.New("the farm's answer is invalid: it must list exactly one image")
	}
	found := r.Images[0]
	if found.OtherOwner != "" { // a coordinator of release ef2a0a81 does not refuse the name itself
		return nil, refusal.Because(errors.New(ociimage.OtherOwnerRefusal(ref, found.OtherOwner, found.Digest)))
	}
	return found, nil
}

// imageWithPrefix returns the image whose digest begins with `digits`, or nil if there is none.
func (f *Farm) imageWithPrefix(ctx context.Context, digits string) (*gavelv1.Image, error) {
	all, err := f.Farm().Images(ctx, &gavelv1.ImagesRequest{})
	if err != nil {
		return nil, fmt.Errorf("asking for images: %w", refusal.Plain(err))
	}
	var found []string
	for _, img := range all.Images {
		if strings.HasPrefix(img.Digest, "sha256:"+digits) {
			found = append(found, img.Digest)
		}
	}
	switch len(found) {
	case 0:
		return nil, nil
	case 1:
		return f.FindImage(ctx, found[0])
	}
	return nil, refusal.Because(shortid.Ambiguous("images", digits, found))
}
