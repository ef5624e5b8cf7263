package jobs

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"gavel/cmd/gavel/cli"
	"gavel/internal/ociimage"
	"gavel/internal/proof/check"
	"gavel/internal/release/verifying"
	"gavel/sandbox/image/manifest"
)

// followAddresses checks that the registry addresses in the commit's gavel.toml lead to the images in which the jobs
// run. It returns an error if an address leads to another image, or cannot be followed.
//
// It downloads the registry's manifests and saves them for the proof. The farm cannot supply them, because it stores
// only their digests.
//
// It checks nothing for version 1 of the release recipe. A run that repeats a release on another farm takes the
// manifests from the original proof, and checks nothing either.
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
	var err error
	rel.followed, err = verifying.FollowAddresses(rel.commit, configs, func(ref ociimage.Reference) ([]byte, error) {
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

// warnOfPrivateImages warns about each image that other people could get neither from the release's folder nor from a
// public registry.
func (r *run) warnOfPrivateImages() {
	if r.release.withInputs || r.release.first != nil {
		return
	}
	for _, image := range slices.Sorted(maps.Keys(r.release.images)) {
		if why := whyPrivate(image, r.release.commit.Images, r.release.followed); why != "" {
			r.term.Say("warning: nobody else can rebuild this release, because %s the image %.19s. Add its address in a public registry to images in [release], or release with --with-inputs", why, image)
		}
	}
}

// whyPrivate returns the reason why other people cannot download an image from a registry, or "" if they probably can.
//
// addresses are the registry addresses that the commit's gavel.toml lists. The argument `followed` says to which image
// some of them lead. Any other address is assumed to have the image.
func whyPrivate(image string, addresses []string, followed []check.ImageAddress) string {
	why := "the commit names no registry that has"
	for _, address := range addresses {
		if slices.ContainsFunc(followed, func(a check.ImageAddress) bool { return a.Address == address && a.Image != image }) {
			continue
		}
		ref, _ := ociimage.ParseReference(address) // package jobfile has validated it
		host := (&url.URL{Host: ref.Registry}).Hostname()
		if ip, _ := netip.ParseAddr(host); host != "localhost" && !ip.IsLoopback() && !ip.IsPrivate() {
			return ""
		}
		why = "only a registry with a private address has"
	}
	return why
}
