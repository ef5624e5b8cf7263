package drafting

import (
	"slices"
	"strings"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/ociimage"
)

// localForms begin the sources of gavel image add that look like NAME:TAG, and name no registry.
var localForms = []string{"docker-archive", "oci", "dir", "debootstrap"}

// Addresses returns where others get an image that the farm has from a registry. img may be nil.
func Addresses(img *gavelv1.Image) []string {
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
