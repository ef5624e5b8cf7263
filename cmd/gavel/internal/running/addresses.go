package running

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"gavel/cmd/gavel/cli"
	"gavel/internal/ociimage"
	"gavel/internal/release/verifying"
	"gavel/sandbox/image/manifest"
)

// followAddresses gets the manifests that lead from the commit's addresses to the jobs' images, and refuses an address
// that has another image. A farm keeps only the digests of manifests, so the registry is asked.
func (rel *release) followAddresses(ctx context.Context) error {
	if rel.first != nil { // its check has followed them
		rel.manifests = rel.first.Release.Manifests
	}
	if rel.first != nil || rel.commit.Version < 2 {
		return nil
	}
	configs := map[string][]byte{}
	for image, img := range rel.images {
		configs[image] = img.Config
	}
	_, err := verifying.FollowAddresses(rel.commit, configs, func(ref ociimage.Reference) ([]byte, error) {
		raw, err := manifest.Get(ctx, strings.TrimPrefix(ref.Source(), ociimage.Scheme))
		rel.manifests = append(rel.manifests, raw)
		return raw, err
	})
	switch {
	case errors.Is(err, verifying.ErrOtherImage):
		return cli.Refused(rel.commit.Locate(fmt.Errorf("%w. Nothing was built: correct image or images, commit, and tag the new commit", err)))
	case err != nil:
		return cli.Refused(rel.commit.Locate(fmt.Errorf("%w. Nothing was built: let this machine reach the registry, or write the address without its digest", err)))
	}
	return nil
}
