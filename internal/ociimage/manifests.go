package ociimage

import (
	"encoding/json"
	"slices"

	"github.com/opencontainers/go-digest"
	imagespec "github.com/opencontainers/image-spec/specs-go/v1"
)

// Bounds on the manifests and indexes that come with one image. Together they fit into one message.
const (
	MaxManifests     = 8
	MaxManifestBytes = 256 << 10
)

// Naming picks from `documents` the manifests and indexes whose digests can name the image with the given config. These
// are the manifests that refer to the config. They are also the indexes whose entry for Linux on this architecture
// leads to such a manifest.
//
// A document's own bytes determine which config it leads to. So whoever supplies the documents cannot make a digest
// name another image.
func Naming(config digest.Digest, architecture string, documents [][]byte) (naming [][]byte) {
	next := map[digest.Digest]digest.Digest{}
	for _, raw := range documents {
		next[digest.FromBytes(raw)], _ = nextDigest(raw, architecture)
	}
	for _, raw := range documents {
		d := next[digest.FromBytes(raw)]
		for d != "" && d != config { // digests cannot form a circle
			d = next[d]
		}
		if d == config && !slices.ContainsFunc(naming, func(seen []byte) bool { return slices.Equal(seen, raw) }) {
			naming = append(naming, raw)
		}
	}
	return naming
}

// Follow returns the digest of an image's config. It starts at the manifest or index with the digest `from`, and
// follows the entries for Linux on the given architecture. It returns "" if they lead to no config.
//
// The callback `get` fetches a manifest or an index by its digest. Follow verifies each fetched document against that
// digest before it parses the document.
func Follow(from digest.Digest, architecture string, get func(digest.Digest) ([]byte, error)) (digest.Digest, error) {
	for range MaxManifests {
		raw, err := get(from)
		if err != nil {
			return "", err
		}
		if len(raw) > MaxManifestBytes || digest.FromBytes(raw) != from {
			return "", Refuse("manifest %s has more than %d bytes, or another digest", from, MaxManifestBytes)
		}
		var isConfig bool
		if from, isConfig = nextDigest(raw, architecture); isConfig || from == "" {
			return from, nil
		}
	}
	return "", nil
}

// nextDigest returns the digest to which a document refers: a manifest's config, or an index's entry for the architecture.
// It returns "" unless there is exactly one.
func nextDigest(raw []byte, architecture string) (_ digest.Digest, isConfig bool) {
	var d struct {
		Config    imagespec.Descriptor   `json:"config"`
		Manifests []imagespec.Descriptor `json:"manifests"`
	}
	if json.Unmarshal(raw, &d) != nil || d.Config.Digest != "" && len(d.Manifests) > 0 {
		return "", false
	}
	if d.Config.Digest != "" {
		return d.Config.Digest, true
	}
	var fit []imagespec.Descriptor
	for _, m := range d.Manifests {
		again := slices.ContainsFunc(fit, func(seen imagespec.Descriptor) bool { return seen.Digest == m.Digest })
		if !again && !IsAttestation(m) && (m.Platform == nil || m.Platform.OS == "linux" && m.Platform.Architecture == architecture) {
			fit = append(fit, m)
		}
	}
	if fit = Plainest(fit); len(fit) != 1 {
		return "", false
	}
	return fit[0].Digest, false
}

// IsAttestation reports whether an entry of an index is an attestation about an image, and not an image itself.
func IsAttestation(d imagespec.Descriptor) bool {
	return d.Annotations["vnd.docker.reference.type"] != ""
}

// Plainest returns the images that need no newer processor variant, such as amd64/v3. If all images need one, it
// returns them all.
func Plainest(fit []imagespec.Descriptor) []imagespec.Descriptor {
	plain := slices.DeleteFunc(slices.Clone(fit), func(d imagespec.Descriptor) bool {
		return d.Platform != nil && !slices.Contains([]string{"", "v1", "v8"}, d.Platform.Variant)
	})
	if len(plain) == 0 {
		return fit
	}
	return plain
}
