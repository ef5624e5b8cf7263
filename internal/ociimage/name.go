package ociimage

import (
	"errors"
	"fmt"
	"regexp"
)

// ErrName is wrapped if a text cannot be the name of an image.
var ErrName = errors.New("not a name of an image")

// MaxNameBytes is the longest name without a registry's host. In hex it still fits into a file name.
const MaxNameBytes = 120

// digests matches the beginning of a digest, with which no name may begin.
var digests = regexp.MustCompile(`^sha[0-9]+:`)

var names = regexp.MustCompile(`^[a-z0-9]+([._/:-][a-z0-9]+)*$`)

// CheckName returns an error if a text cannot be the name of an image.
func CheckName(n string) error {
	ref, isDockers := inRegistry(n)
	if len(n) > MaxNameBytes && !ref.Hosted || !names.MatchString(n) && !isDockers || digests.MatchString(n) || n == "host" || n == "images" {
		return fmt.Errorf("%w: %q: want at most %d of a-z, 0-9 and single . _ / : - between them, or NAME:TAG as in a registry, and not host, images or sha256:…", ErrName, n, MaxNameBytes)
	}
	return nil
}
