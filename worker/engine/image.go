package engine

import (
	"context"

	"gavel/api/storedaction"
	"gavel/cas"
	"gavel/sandbox"
)

// StoredImage returns an image whose config and uncompressed layers, oldest first, are in a
// store. It reads only the config. The sandbox checks the layers against it.
func StoredImage(ctx context.Context, from cas.Store, config cas.Digest, layers []cas.Digest) (sandbox.Image, error) {
	img, err := storedaction.Image(ctx, from, config, layers)
	return img, markUnfit(err)
}
