package images

import "gavel/internal/ociimage"

// ErrName is wrapped if a text cannot be the name of an image.
var ErrName = ociimage.ErrName

// CheckName returns an error if a text cannot be the name of an image.
func CheckName(n string) error { return ociimage.CheckName(n) }
