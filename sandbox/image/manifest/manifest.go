// Package manifest gets manifests and indexes from registries. It reads no layer, so it also builds for macOS and
// Windows, where package image does not.
package manifest

import (
	"context"

	"gavel/sandbox/image/internal/dial"
)

// Get returns the manifest or index that HOST/NAME@DIGEST names. The error wraps fs.ErrNotExist if the registry lacks it.
func Get(ctx context.Context, reference string) ([]byte, error) {
	ref, puller, err := dial.Registry(reference, nil)
	if err != nil {
		return nil, err
	}
	got, err := puller.Get(ctx, ref)
	if err != nil {
		return nil, dial.Explain(err)
	}
	return got.Manifest, nil
}
