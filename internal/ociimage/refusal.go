// Package ociimage contains the image operations that a client needs on any operating system: checking an image's name,
// reading its environment variables, and writing it as an OCI layout. It never unpacks an image, which needs Linux.
// Errors about an image match sandbox.ErrRefused.
package ociimage

import (
	"fmt"

	"gavel/sandbox"
)

// Refuse returns an error about an image.
func Refuse(format string, args ...any) error { return refusal(fmt.Sprintf(format, args...)) }

// refusal is an error about the input. errors.Is treats it as sandbox.ErrRefused. Its text
// does not mention a sandbox, because the image was not given to one.
type refusal string

func (r refusal) Error() string { return string(r) }

// Is implements errors.Is.
func (refusal) Is(target error) bool { return target == sandbox.ErrRefused }
