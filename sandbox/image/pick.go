package image

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/opencontainers/go-digest"
	imagespec "github.com/opencontainers/image-spec/specs-go/v1"

	"gavel/internal/ociimage"
)

// Media types of OCI and of Docker.
const (
	dockerIndexType    = "application/vnd.docker.distribution.manifest.list.v2+json"
	dockerManifestType = "application/vnd.docker.distribution.manifest.v2+json"
)

var (
	isIndex    = map[string]bool{imagespec.MediaTypeImageIndex: true, dockerIndexType: true}
	isManifest = map[string]bool{imagespec.MediaTypeImageManifest: true, dockerManifestType: true}
	isConfig   = map[string]bool{imagespec.MediaTypeImageConfig: true, "application/vnd.docker.container.image.v1+json": true}
	isLayer    = map[string]bool{
		imagespec.MediaTypeImageLayer: true, imagespec.MediaTypeImageLayerGzip: true, imagespec.MediaTypeImageLayerZstd: true,
		"application/vnd.docker.image.rootfs.diff.tar": true, "application/vnd.docker.image.rootfs.diff.tar.gzip": true,
		"application/vnd.docker.image.rootfs.diff.tar.zstd": true,
	}
)

func isForeign(d imagespec.Descriptor) bool {
	return len(d.URLs) > 0 || strings.Contains(d.MediaType, "nondistributable") || strings.Contains(d.MediaType, ".foreign.")
}

// picker searches an index, and the indexes inside it, for the one image that is for the
// processor arch.
type picker struct {
	from   blobs
	arch   string
	chosen digest.Digest // if not empty, the digest of the image's config or manifest, or of the index that contains it

	looked int
	seen   map[digest.Digest]bool
	fit    []imagespec.Descriptor
	all    []string // descriptions of all images, for an error message
}

// walk looks at a list of descriptors. Their media types tell which are indexes.
func (p *picker) walk(ctx context.Context, list []imagespec.Descriptor, depth int) error {
	for _, d := range list {
		if p.looked++; p.looked > maxDescriptors {
			return refuse("the index lists more than %d images; create an archive with only one image", maxDescriptors)
		}
		if p.seen[d.Digest] {
			continue
		}
		p.seen[d.Digest] = true
		if err := p.look(ctx, d, depth); err != nil {
			return err
		}
	}
	return nil
}

func (p *picker) look(ctx context.Context, d imagespec.Descriptor, depth int) error {
	switch {
	case isIndex[d.MediaType]:
		if depth == maxIndexDepth {
			return refuse("the image's indexes are nested deeper than %d levels", maxIndexDepth)
		}
		b, err := fetchManifest(ctx, p.from, d)
		if err != nil {
			return err
		}
		var index imagespec.Index
		if err := json.Unmarshal(b, &index); err != nil {
			return refuse("index %s is not valid: %v", d.Digest, err)
		}
		chosen := p.chosen
		if chosen == d.Digest { // any image in this index may be picked
			p.chosen = ""
		}
		err = p.walk(ctx, index.Manifests, depth+1)
		p.chosen = chosen
		return err
	case !isManifest[d.MediaType]:
		p.note(d, "with the type "+d.MediaType)
		return nil
	case ociimage.IsAttestation(d):
		return nil
	}
	platform := d.Platform
	if platform == nil {
		var err error
		if platform, err = p.platform(ctx, d); err != nil {
			return err
		}
	}
	p.note(d, platform.OS+"/"+platform.Architecture+platform.Variant)
	if platform.OS == "linux" && platform.Architecture == p.arch && (p.chosen == "" || p.chosen == d.Digest || p.hasChosenConfig(ctx, d)) {
		p.fit = append(p.fit, d)
	}
	return nil
}

// hasChosenConfig reports whether a manifest's config has the digest that the user chose.
func (p *picker) hasChosenConfig(ctx context.Context, d imagespec.Descriptor) bool {
	var m imagespec.Manifest
	b, err := fetchManifest(ctx, p.from, d) // a layout need not have the images that were not chosen
	return err == nil && json.Unmarshal(b, &m) == nil && m.Config.Digest == p.chosen
}

// platform reads an image's platform from its config, if its descriptor does not name one.
func (p *picker) platform(ctx context.Context, d imagespec.Descriptor) (*imagespec.Platform, error) {
	b, err := fetchManifest(ctx, p.from, d)
	if err != nil {
		return nil, err
	}
	var m imagespec.Manifest
	if err := json.Unmarshal(b, &m); err != nil {
		return nil, refuse("manifest %s is not valid: %v", d.Digest, err)
	}
	if !isConfig[m.Config.MediaType] {
		return &imagespec.Platform{OS: "no image"}, nil
	}
	config, err := readConfig(ctx, p.from, m.Config)
	if err != nil {
		return nil, err
	}
	var of imagespec.Platform
	if err := json.Unmarshal(config, &of); err != nil {
		return nil, refuse("the config of %s is not a valid OCI image configuration: %v", d.Digest, err)
	}
	return &of, nil
}

func (p *picker) note(d imagespec.Descriptor, what string) {
	if len(p.all) < 20 {
		p.all = append(p.all, strings.TrimSpace(fmt.Sprintf("%s %s %s", d.Digest, what, d.Annotations[imagespec.AnnotationRefName])))
	}
}

// pick returns the one image that is for p.arch. If several match, the error includes `choose`, which tells the
// user how to select one.
func (p *picker) pick(choose string) (imagespec.Descriptor, error) {
	there := "nothing"
	if len(p.all) > 0 {
		slices.Sort(p.all)
		there = "\n  " + strings.Join(p.all, "\n  ") + "\n"
	}
	switch p.fit = ociimage.Plainest(p.fit); {
	case len(p.fit) == 1:
		return p.fit[0], nil
	case len(p.fit) > 1:
		return imagespec.Descriptor{}, refuse("the index has %d images for linux/%s; %s. The index lists: %s", len(p.fit), p.arch, choose, there)
	case p.chosen != "":
		return imagespec.Descriptor{}, refuse("the index has no image %s for linux/%s. The index lists: %s", p.chosen, p.arch, there)
	}
	return imagespec.Descriptor{}, refuse("the index has no image for linux/%s. The index lists: %s", p.arch, there)
}
