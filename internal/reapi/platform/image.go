package platform

import (
	"context"

	"gavel/verify/attest"
)

// Images finds an image by the value of container-image, or by its config digest. If the farm lacks it, the error
// has a gRPC status and says how to add it.
type Images func(ctx context.Context, name string) (Image, error)

// Image is an image of the farm.
type Image struct {
	Root  string          // its config digest
	Env   []attest.EnvVar // its ENV
	Bytes uint64          // in the store
}
