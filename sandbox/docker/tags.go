package docker

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/image"
	"github.com/moby/moby/client"
)

// tagPrefix begins the tags of the images that runners have loaded. A tag consists of "gavel-image/", a hash of the
// owner, ":", and the image's name. docker image prune keeps tagged images. Each owner removes only its own tags, and
// the engine deletes an image when its last tag is removed.
const tagPrefix = "gavel-image/"

// repository returns the first part of an owner's tags, before the colon.
func repository(owner string) string {
	sum := sha256.Sum256([]byte(owner))
	return fmt.Sprintf("%s%x", tagPrefix, sum[:6])
}

// tag returns this owner's tag for an image. name is a root, or the name of a copy.
func (r *Runner) tag(name string) string {
	return repository(r.config.Owner) + ":" + strings.TrimPrefix(name, "sha256:")
}

// nameOfTag returns the image name in a tag that any gavel runner has set. It returns "" for other tags.
func nameOfTag(tag string) string {
	rest, ours := strings.CutPrefix(tag, tagPrefix)
	_, name, _ := strings.Cut(rest, ":")
	if !ours || len(originalOf(name)) != sha256.Size*2 {
		return ""
	}
	return "sha256:" + name
}

// list returns all images of the engine.
func (r *Runner) list(ctx context.Context) (all []image.Summary, err error) {
	err = r.retry(ctx, "listing images", func(ctx context.Context) error {
		listed, err := r.engine.ImageList(ctx, client.ImageListOptions{})
		all = listed.Items
		return err
	})
	return all, err
}

// ownedImage is an image that this runner's owner has loaded or tagged.
type ownedImage struct {
	name  string
	bytes int64 // including layers that it shares with other images
}

// ownImages returns the images in all that have a tag of this runner's owner.
func (r *Runner) ownImages(all []image.Summary) (mine []ownedImage) {
	for _, i := range all {
		for _, tag := range i.RepoTags {
			if name := nameOfTag(tag); name != "" && tag == r.tag(name) {
				mine = append(mine, ownedImage{name, i.Size})
			}
		}
	}
	return mine
}

// Roots lists the images that were added with TakeImage under this owner, and the images in Config.Images that the
// engine has. It omits all other images, because they may be private to the machine's owner or to another farm.
func (r *Runner) Roots(ctx context.Context) ([]string, error) {
	all, err := r.list(ctx)
	if err != nil {
		return nil, err
	}
	var roots []string
	for _, h := range r.ownImages(all) {
		if originalOf(h.name) == h.name {
			roots = append(roots, h.name)
		}
	}
	for _, i := range all {
		if r.config.lists(i.ID) {
			roots = append(roots, i.ID)
		}
	}
	slices.Sort(roots)
	return slices.Compact(roots), nil
}
