package farmimages

import (
	"fmt"
	"slices"

	"gavel/coordinator/images"
	"gavel/internal/ociimage"
)

// Stored is the image in the farm's store to which a name resolves for an account.
type Stored struct {
	*images.Image
	// OtherOwner is the name of the account that owns the image's name, if that is neither the asking account nor a member.
	OtherOwner string

	pulls bool // as in match
}

// Stored returns the image in the farm's store to which a name resolves for an account, or an error that wraps
// images.ErrNotFound. The caller must refresh the registry first.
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

// byTag chooses among the stored images that have a tag as their name. It prefers images of the account itself, the
// admin and members. Next comes the image pulled from the registry, and last the images of other accounts.
//
// `allowed` is true if the farm may pull the tag. The images of other accounts are then never chosen. If ref also names
// its registry, other members count as such accounts.
func (f *Finder) byTag(account [32]byte, ref ociimage.Reference, allowed bool) (Stored, error) {
	all, err := f.Registry.Tagged(ref)
	if err != nil {
		return Stored{}, err
	}
	namesRegistry := allowed && ref.Hosted // then not even a member gives others its own image in place of the registry's
	trusted := slices.IndexFunc(all, func(t images.Tagged) bool {
		return t.Pulled || t.Owner == account || f.IsAdmin(t.Owner) || t.Member && !namesRegistry
	})
	switch {
	case trusted >= 0:
		return Stored{Image: all[trusted].Image, pulls: allowed && all[trusted].Pulled}, nil
	case len(all) == 0:
		return Stored{pulls: allowed}, fmt.Errorf("%w: %q", images.ErrNotFound, ref)
	case allowed:
		return Stored{pulls: true}, fmt.Errorf("%w: %q means the image of an allowed registry, which the farm has not pulled yet. "+
			"Account %s has added another image under this name: to use that one, name it by its digest, %s",
			images.ErrNotFound, ref, f.NameOf(all[0].Owner), all[0].Root())
	}
	return Stored{Image: all[0].Image, OtherOwner: f.NameOf(all[0].Owner)}, nil
}
