package door

import (
	"context"
	"strings"

	"gavel/internal/reapi/platform"
)

func (s store) Image(ctx context.Context, name string) (platform.Image, error) {
	root := strings.TrimPrefix(name, "docker://")
	bytes, err := s.farm.ImageBytes(ctx, root)
	return platform.Image{Root: root, Bytes: bytes}, err
}

// knownImage is Image for the action cache, which pulls nothing.
func (s store) knownImage(ctx context.Context, name string) (platform.Image, error) {
	return s.Image(ctx, name)
}
