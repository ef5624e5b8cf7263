package ociimage

import (
	"errors"
	"fmt"

	"gavel/internal/base/lazyregexp"
)

// ErrName is wrapped if a text cannot be the name of an image.
var ErrName = errors.New("not an image name")

// MaxNameBytes is the longest name without a registry's host. In hex it still fits into a file name.
const MaxNameBytes = 120

// digests matches the beginning of a digest, with which no name may begin.
var digests = lazyregexp.New(`^sha[0-9]+:`)

var names = lazyregexp.New(`^[a-z0-9]+([._/:-][a-z0-9]+)*$`)

// CheckName returns an error if a text cannot be the name of an image.
func CheckName(n string) error {
	ref, isDockers := parseRegistryName(n)
	if len(n) > MaxNameBytes && !ref.Hosted || !names.MatchString(n) && !isDockers || digests.MatchString(n) || n == "host" || n == "images" {
		return fmt.Errorf("%w: %q: want a registry's NAME:TAG, or at most %d characters from a-z and 0-9 with single separators (. _ / : -). The names host, images and sha256:… are reserved", ErrName, n, MaxNameBytes)
	}
	return nil
}

// MaxEarlier is how many earlier images of a name a farm remembers.
const MaxEarlier = 100

// OtherOwnerRefusal returns the refusal of an image name that belongs to an account that the farm's
// admin does not vouch for.
func OtherOwnerRefusal(n, owner, root string) string {
	return fmt.Sprintf("image %s belongs to account %s, which is no member of the farm. If you trust this image, name it by its digest, %s", n, owner, root)
}
