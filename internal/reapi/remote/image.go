package remote

import (
	"context"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/reapi/platform"
)

func (s store) Image(ctx context.Context, name string) (platform.Image, error) {
	root := strings.TrimPrefix(name, "docker://")
	found, err := s.farm.Farm().Images(ctx, &gavelv1.ImagesRequest{Image: root})
	if status.Code(err) == codes.NotFound {
		return platform.Image{Root: root}, nil
	}
	if err == nil && len(found.Images) != 1 {
		err = status.Errorf(codes.Internal, "the farm answers with %d images for %s", len(found.Images), root)
	}
	if err != nil {
		return platform.Image{Root: root}, err
	}
	return platform.Image{Root: root, Bytes: found.Images[0].Bytes}, nil
}
