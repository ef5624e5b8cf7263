package verifying

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/opencontainers/go-digest"

	"gavel/internal/ociimage"
	"gavel/internal/proof/check"
	"gavel/internal/release/recipe"
	"gavel/sandbox"
)

// ErrOtherImage says that a registry address in the commit's images setting does not resolve to an image that a job pins by
// digest. A reviewer who follows the address would inspect the wrong image.
var ErrOtherImage = errors.New("an address in the commit's images setting does not lead to the pinned image")

// ImageSource returns the argument with which `gavel image add` reads an image from a release's folder. exists is true if
// the folder has the OCI layout or archive that the argument names.
func ImageSource(c *recipe.Commit, folder, image string) (source string, exists bool) {
	at, chosen := filepath.Join(folder, ImageDir(image)), ""
	if c.Flat {
		at, chosen = filepath.Join(folder, InputsArchive), "@"+image
	}
	_, err := os.Stat(at)
	return "oci:" + at + chosen, err == nil
}

// withDigest returns the registry addresses in the commit's images setting that include a digest.
func withDigest(c *recipe.Commit) (all []ociimage.Reference) {
	for _, address := range c.Images {
		if ref, _ := ociimage.ParseReference(address); ref.Digest != "" { // package jobfile has validated the address
			all = append(all, ref)
		}
	}
	return all
}

// FollowAddresses checks the registry addresses in the commit's images setting. Each address that includes a digest must
// resolve to an image that a job pins. The result pairs each such address with its image. `configs` holds the pinned images'
// configurations, by digest. `get` returns the manifest or index at an address.
func FollowAddresses(c *recipe.Commit, configs map[string][]byte, get func(ociimage.Reference) ([]byte, error)) (all []check.ImageAddress, _ error) {
	pinned := slices.Sorted(maps.Keys(configs))
	for _, ref := range withDigest(c) {
		has := digest.Digest(ref.Digest) // the address may name the pinned image's digest directly
		for i := 0; i < len(pinned) && configs[has.String()] == nil; i++ {
			var image struct{ Architecture string } // use the image's architecture, not this machine's
			err := json.Unmarshal(configs[pinned[i]], &image)
			if err == nil {
				has, err = ociimage.Follow(digest.Digest(ref.Digest), image.Architecture, func(d digest.Digest) ([]byte, error) {
					return get(ociimage.Reference{Registry: ref.Registry, Path: ref.Path, Digest: d.String()})
				})
			}
			if err != nil {
				return nil, fmt.Errorf("cannot confirm that the address %s leads to a pinned image: %w", ref.Source(), err)
			}
		}
		switch {
		case len(pinned) == 0:
			return nil, fmt.Errorf("%w: no job of the release has an image, but the images setting names %s", ErrOtherImage, ref.Source())
		case has == "":
			return nil, fmt.Errorf("%w: %s has no image for the processor architecture of the pinned image %s", ErrOtherImage, ref.Source(), strings.Join(pinned, " and "))
		case configs[has.String()] == nil:
			return nil, fmt.Errorf("%w: %s leads to the image %.100s, but the release's jobs run in %s", ErrOtherImage, ref.Source(), has, strings.Join(pinned, " and "))
		}
		all = append(all, check.ImageAddress{Image: has.String(), Address: ref.Source()})
	}
	return all, nil
}

// checkAddresses checks that the registry addresses in the commit's gavel.toml lead to the images that the jobs name by
// digest. It contacts no registry, but uses the copies of the registry's manifests in the proof.
func (q *inquiry) checkAddresses() {
	configs, manifests, used := map[string][]byte{}, map[string][]byte{}, map[string]bool{}
	for _, j := range q.commit.All {
		if image, _ := recipe.Image(j); image != sandbox.HostRoot {
			if configs[image] = ConfigOf(q.proof, image); configs[image] == nil {
				return // checkJob has already reported this failure
			}
		}
	}
	for _, raw := range q.proof.Release.Manifests {
		manifests[digest.FromBytes(raw).String()] = raw
	}
	var err error
	q.report.Release.Addresses, err = FollowAddresses(q.commit, configs, func(ref ociimage.Reference) ([]byte, error) {
		used[ref.Digest] = true
		if manifests[ref.Digest] == nil {
			return nil, fmt.Errorf("the proof lacks the manifest %.100s", ref.Digest)
		}
		return manifests[ref.Digest], nil
	})
	if err != nil {
		q.fail("%v", err)
	} else if len(used) != len(manifests) {
		q.fail("the proof has a manifest that no image address in the commit refers to")
	}
}
