package detect

import (
	"slices"
	"strings"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/ociimage"
)

// localForms are the prefixes of local sources for gavel image add. Such a source looks like NAME:TAG, but names no
// registry.
var localForms = []string{"docker-archive", "oci", "dir", "debootstrap"}

// ImageAddresses returns the registry address from which other people can get a farm's image, or nil if the image did not
// come from a registry. img may be nil.
func ImageAddresses(img *gavelv1.Image) []string {
	ref, err := ociimage.ParseReference(img.GetSource())
	if err != nil || ref.Registry == "" {
		return nil
	}
	// gavel image add also pulls a source without the scheme, if it has a tag or a digest and is no file.
	form, _, tagged := strings.Cut(img.Source, ":")
	if !tagged || slices.Contains(localForms, form) {
		return nil
	}
	if ref.Digest == "" && len(img.Manifests) > 0 { // a tag moves
		ref.Digest = img.Manifests[0]
	}
	return []string{ref.Source()}
}
