package images

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"gavel/internal/ociimage"
)

const (
	// maxAccountManifests limits how many digests of OCI manifests one account may attach to one image. At the limit, the
	// account's oldest digest is dropped. But if the image has belonged to a member of the farm and the account is no
	// member, the new digest is refused instead.
	//
	// maxManifests limits the digests of all accounts together. At that limit a new digest is refused. It keeps the image's
	// record small enough to be copied to other coordinators as one revision.
	maxAccountManifests = 32
	maxManifests        = 1024
)

// Manifest is the digest of an OCI manifest or index that refers to an image. The caller of Put must have verified that
// reference.
type Manifest struct {
	Digest string   `json:"digest"`
	By     [32]byte `json:"by"`
}

// addRecord writes the record of a new image, with `used` as its last-use time. If the image already has a record, it adds
// the new manifest digests to it. Call it only inside Registry.change.
func (r *Registry) addRecord(img *Image, by [32]byte, used time.Time) error {
	file := r.recordFile(img.Config.Hash)
	old, err := r.record(img.Config.Hash)
	switch {
	case errors.Is(err, ErrNotFound):
		if err := r.checkImageQuota(by); err != nil {
			return err
		}
		first := *img // a pull may pass a record that other callers read
		first.ByMember = r.isMember(img.AddedBy)
		return r.setRecord(&first, used)
	case err != nil:
		return err
	}
	changed := false
	for _, m := range img.Manifests {
		if old.hasManifest(m.Digest) {
			continue
		}
		others := func(x Manifest) bool { return x.By != by }
		if own := slices.DeleteFunc(slices.Clone(old.Manifests), others); len(own) >= maxAccountManifests {
			if old.ByMember && !r.isMember(by) { // members may have pinned the digest that would make room
				return fmt.Errorf("%w: this account has given image %s the maximum of %d manifest digests", ErrFull, old.Root(), maxAccountManifests)
			}
			old.Manifests = slices.DeleteFunc(old.Manifests, func(x Manifest) bool { return x == own[0] })
		}
		if len(old.Manifests) >= maxManifests {
			return fmt.Errorf("%w: image %s already has the maximum of %d manifest digests", ErrFull, old.Root(), maxManifests)
		}
		old.Manifests, changed = append(old.Manifests, m), true
	}
	info, err := os.Lstat(file)
	if err != nil || !changed {
		return err
	}
	if info.ModTime().After(used) {
		used = info.ModTime()
	}
	return r.setRecord(old, used)
}

func (r *Registry) setRecord(img *Image, used time.Time) error {
	file := r.recordFile(img.Config.Hash)
	r.known.Remove(img.Config.Hash)
	if r.mirrored != nil {
		return r.mirrored.revise(file, img, used.UnixMilli())
	}
	if err := r.write(file, img); err != nil {
		return err
	}
	return os.Chtimes(file, used, used)
}

func (i *Image) hasManifest(digest string) bool {
	return slices.ContainsFunc(i.Manifests, func(m Manifest) bool { return m.Digest == digest })
}

// PutPulled is like Put, for an image that the farm has pulled for an account. An image that was pulled by tag is named
// ref.Source(), a name that no account can take. An image that was pulled by digest gets no name.
func (r *Registry) PutPulled(ctx context.Context, ref ociimage.Reference, img *Image, by [32]byte, stored func() error) error {
	if ref.Digest != "" {
		return r.put(ctx, "", img, by, true, time.Now(), stored)
	}
	return r.put(ctx, ref.Source(), img, by, true, time.Now(), stored)
}

// isPulled reports whether a name is that of a pulled tag.
func isPulled(n string) bool {
	ref, err := ociimage.ParseReference(n)
	return err == nil && ref.Digest == "" && ref.Source() == n
}

// ByDigest returns an image by the digest of its config, of a manifest or of an index.
func (r *Registry) ByDigest(digest string) (*Image, error) {
	root, ok := r.roots.Get(digest)
	if !ok {
		root = digest
	}
	img, missing := r.Find(root)
	if !errors.Is(missing, ErrNotFound) {
		return img, missing
	}
	all, err := r.records()
	if err != nil {
		return nil, err
	}
	for _, img := range all {
		if img.hasManifest(digest) {
			r.roots.Add(digest, img.Root())
			return img, nil
		}
	}
	return nil, missing
}

// Tagged is a stored image whose name is one of the equivalent spellings of a tag.
type Tagged struct {
	*Image
	Name   string   // as the tag is spelled in the store
	Owner  [32]byte // of the name
	Member bool     // Owner is a member of the farm, or was one while it had the name
	Pulled bool     // the farm has pulled the image for this tag
}

// Tagged returns the images whose name is one of the equivalent spellings of ref, in the order of ref.Spellings. The
// image that the farm pulled for ref comes last.
func (r *Registry) Tagged(ref ociimage.Reference) (all []Tagged, err error) {
	for _, n := range append(ref.Spellings(), ref.Source()) {
		var x name
		var img *Image
		err := r.read(r.nameFile(n), &x)
		if err == nil {
			img, err = r.Find("sha256:" + x.Hash)
		}
		if errors.Is(err, ErrNotFound) {
			continue
		}
		if err != nil {
			return nil, err
		}
		all = append(all, Tagged{Image: img, Name: n, Owner: x.Owner, Member: x.ByMember || r.isMember(x.Owner), Pulled: n == ref.Source()})
	}
	return all, nil
}

// spellings returns all equivalent ways to write an image name.
func spellings(n string) []string {
	if ref, err := ociimage.ParseReference(n); err == nil && !isPulled(n) {
		return ref.Spellings()
	}
	return []string{n}
}
