package image

import (
	"context"

	"gavel/internal/ociimage"
	"gavel/sandbox"
)

// WriteLayout writes an image to dir as an OCI layout.
func WriteLayout(ctx context.Context, dir string, img sandbox.Image) error {
	return ociimage.WriteLayout(ctx, dir, img)
}
