package proxyserver

import (
	"context"
	"fmt"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/storedaction"
	"gavel/cas"
	"gavel/cas/client"
	"gavel/internal/base/caches"
	"gavel/internal/ociimage"
	"gavel/internal/reapi/platform"
	"gavel/verify/attest"
)

// images asks a farm for images by name.
type images struct {
	farm  *api.Client
	found *caches.Recent[string, platform.Image]
}

func newImages(farm *api.Client) images {
	return images{farm, caches.NewRecent[string, platform.Image](platform.ImagesRemembered)}
}

// Image implements pipeline.Store. It waits while the farm pulls the image.
func (i images) Image(ctx context.Context, name string) (platform.Image, error) {
	ref, err := platform.ImageReference(name)
	if err != nil {
		return platform.Image{}, err
	}
	return i.found.Get(ctx, ref.String(), func() (platform.Image, bool, error) {
		img, err := i.resolve(ctx, name)
		if status.Code(err) == codes.Unimplemented {
			img, err = i.findOnOldFarm(ctx, ref)
		}
		return img, img.Bytes > 0, err // an image that was just added must be found at once
	})
}

func (i images) resolve(ctx context.Context, name string) (platform.Image, error) {
	for {
		r, err := gavelv1.NewRegistriesClient(i.farm.CASConn()).Resolve(ctx, &gavelv1.ResolveImageRequest{Name: name})
		if err != nil {
			return platform.Image{}, err
		}
		if r.Pulling { // the coordinator has waited
			continue
		}
		if r.OtherOwner != "" { // a coordinator of an earlier release does not refuse the name itself
			return platform.Image{}, status.Error(codes.FailedPrecondition, ociimage.OtherOwnerRefusal(name, r.OtherOwner, r.Digest))
		}
		img := platform.Image{Root: r.Digest, Bytes: r.Bytes}
		for _, kv := range r.Env {
			name, value, _ := strings.Cut(kv, "=")
			img.Env = append(img.Env, attest.EnvVar{Name: name, Value: value})
		}
		return img, nil
	}
}

// findOnOldFarm finds an image on a farm of an earlier release, which knows images only by its own names and by config
// digests.
func (i images) findOnOldFarm(ctx context.Context, ref ociimage.Reference) (platform.Image, error) {
	names := ref.Spellings()
	if ref.Digest != "" {
		names = []string{ref.Digest}
	}
	for _, name := range names {
		found, err := i.farm.Farm().Images(ctx, &gavelv1.ImagesRequest{Image: name})
		switch {
		case status.Code(err) == codes.NotFound:
		case err != nil:
			return platform.Image{}, err
		case len(found.Images) != 1:
			return platform.Image{}, status.Errorf(codes.Internal, "the farm's answer has %d images for %s, want 1", len(found.Images), name)
		default:
			return i.describe(ctx, found.Images[0])
		}
	}
	if ref.Digest != "" { // the submission is refused if workers lack it
		return platform.Image{Root: ref.Digest}, nil
	}
	return platform.Image{}, platform.NoImage(ref, false)
}

func (i images) describe(ctx context.Context, img *gavelv1.Image) (platform.Image, error) {
	d, err := cas.NewDigest(strings.TrimPrefix(img.Digest, "sha256:"), int64(img.ConfigBytes))
	if err != nil {
		return platform.Image{}, err
	}
	blobs, err := client.New([]grpc.ClientConnInterface{i.farm.BlobConn()}, client.Options{Instance: api.ImagesInstance})
	if err != nil {
		return platform.Image{}, err
	}
	got, err := storedaction.Image(ctx, blobs, d, nil)
	if err != nil {
		return platform.Image{}, fmt.Errorf("reading the config of image %s: %w", img.Digest, err)
	}
	return platform.StoredImage(img.Digest, got.Config, img.Bytes)
}
