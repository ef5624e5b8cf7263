package images

import (
	"fmt"
	"slices"

	"gavel/internal/ociimage"
)

// errOnlyStrangers is an ErrNotFound for a name that only strangers have given to an image.
var errOnlyStrangers = fmt.Errorf("%w", ErrNotFound)

// Stored is the image in the farm's store to which a name resolves for an account.
type Stored struct {
	*Image
	pulls bool // as in match
}

// Stored returns the image in the farm's store to which a name resolves for an account, or an error that wraps
// ErrNotFound. The caller must refresh the registry first.
func (f *Finder) Stored(account [32]byte, ref ociimage.Reference) (Stored, error) {
	prefixes, err := f.Registry.Allowed()
	if err != nil {
		return Stored{}, err
	}
	allowed := ref.Under(prefixes)
	if ref.Digest == "" {
		return f.byTag(account, ref, allowed)
	}
	img, err := f.Registry.ByDigest(ref.Digest)
	return Stored{Image: img, pulls: allowed && img == nil}, err
}

// byTag chooses the stored image that a tag means for an account. Several accounts may have added an image under that
// tag.
//
// The first choice is an image that the account itself, the admin or a member of the farm has added. The second is the
// image that the farm pulled from the registry. A tag never means the image of any other account, because anybody
// can open an account and take a free name.
//
// `allowed` is true if the farm may pull the tag. If ref then also names the registry's host, the images of other
// members are ruled out too.
func (f *Finder) byTag(account [32]byte, ref ociimage.Reference, allowed bool) (Stored, error) {
	all, err := f.Registry.Tagged(ref)
	if err != nil {
		return Stored{}, err
	}
	namesRegistry := allowed && ref.Hosted // then not even a member gives others its own image in place of the registry's
	trusted := slices.IndexFunc(all, func(t Tagged) bool {
		return t.Pulled || t.Owner == account || f.IsAdmin(t.Owner) || t.Member && !namesRegistry
	})
	switch {
	case trusted >= 0:
		return Stored{Image: all[trusted].Image, pulls: allowed && all[trusted].Pulled}, nil
	case len(all) == 0:
		return Stored{pulls: allowed}, fmt.Errorf("%w: %q", ErrNotFound, ref)
	case allowed:
		return Stored{pulls: true}, fmt.Errorf("%w: %q means the image of an allowed registry, which the farm has not pulled yet. "+
			"Account %s has added another image under this name: to use that one, name it by its digest, %s",
			ErrNotFound, ref, f.NameOf(all[0].Owner), all[0].Root())
	}
	return Stored{}, fmt.Errorf("%w: %s", errOnlyStrangers, ociimage.OtherOwnerRefusal(ref.String(), f.NameOf(all[0].Owner), all[0].Root()))
}
