package proxyserver

import (
	"context"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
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
		if r.OtherOwner != "" { // a coordinator of release ef2a0a81 does not refuse the name itself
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
