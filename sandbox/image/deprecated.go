package image

import (
	"context"

	"gavel/internal/ociimage"
	"gavel/sandbox"
)

// Surroundings are the settings of an image's config for the programs that run in it.
type Surroundings = ociimage.Surroundings

// SurroundingsOf reads the surroundings from a config that Image.Validate accepted.
func SurroundingsOf(config []byte) (Surroundings, error) { return ociimage.SurroundingsOf(config) }

// WriteLayout writes an image to dir as an OCI layout.
func WriteLayout(ctx context.Context, dir string, img sandbox.Image) error {
	return ociimage.WriteLayout(ctx, dir, img)
}
