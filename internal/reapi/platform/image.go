package platform

import (
	"context"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/internal/base/imageenv"
	"gavel/internal/ociimage"
	"gavel/verify/attest"
)

// ImagesRemembered is how long a coordinator caches the image that a name refers to. A proxy caches the coordinator's
// answer for as long again.
const ImagesRemembered = time.Second

// Images is a function that looks up an image by the value of the property container-image, or by its config digest. If
// the farm lacks the image, the error has a gRPC status and says how to add it.
type Images func(ctx context.Context, name string) (Image, error)

// Image is an image of the farm.
type Image struct {
	Root  string          // its config digest
	Env   []attest.EnvVar // its ENV; callers share it
	Bytes uint64          // in the store; 0 if only workers can have it
}

// ImageReference reads the value of container-image. The error has a gRPC status.
func ImageReference(name string) (ociimage.Reference, error) {
	ref, err := ociimage.ParseReference(name)
	if err != nil {
		return ref, status.Errorf(codes.InvalidArgument, "the container-image property is %v", err)
	}
	return ref, nil
}

// StoredImage returns the Image for a stored image's config. It has the environment variables that gavel submit gives a
// build in that image.
func StoredImage(root string, config []byte, bytes uint64) (Image, error) {
	s, err := imageenv.Of(config)
	if err != nil {
		return Image{}, status.Errorf(codes.FailedPrecondition, "reading the environment of image %s: %v", root, err)
	}
	img := Image{Root: root, Bytes: bytes}
	for _, kv := range s.Env {
		name, value, _ := strings.Cut(kv, "=")
		img.Env = append(img.Env, attest.EnvVar{Name: name, Value: value})
	}
	return img, nil
}

// NoImage returns the error for an action whose image the farm does not have. The error's gRPC code is
// FailedPrecondition, so that Bazel does not retry. If the argument `pulls` is true, the message also says how to allow
// the farm to pull the image.
func NoImage(ref ociimage.Reference, pulls bool) error {
	text := fmt.Sprintf("the farm has no image %s. Add it with `%s`", ref, ref.AddCommand())
	if pulls && ref.Registry != "" {
		text += fmt.Sprintf(", or let the admin allow the farm to pull it with `gavel image allow %s`", ref.Registry)
	}
	return status.Error(codes.FailedPrecondition, text+". `gavel image list` shows the farm's images")
}
