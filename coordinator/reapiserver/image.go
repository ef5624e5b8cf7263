package reapiserver

import (
	"context"

	"gavel/internal/reapi/platform"
)

// Image implements pipeline.Store. It waits while the farm pulls the image.
func (s store) Image(ctx context.Context, name string) (img platform.Image, err error) {
	err = retryWhileUnavailable(ctx, func() (err error) {
		img, err = s.farm.Finder().Find(ctx, s.account, name)
		return err
	})
	return img, err
}

// knownImage is like Image, but never waits for a download. It waits at most a second to learn whether a tag has moved.
// The action cache uses it.
func (s store) knownImage(ctx context.Context, name string) (platform.Image, error) {
	return s.farm.Finder().Known(ctx, s.account, name)
}
