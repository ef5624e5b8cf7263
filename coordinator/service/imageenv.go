package service

import (
	"context"
	"slices"

	"gavel/api/action"
	"gavel/coordinator/images"
	"gavel/internal/ociimage"
	"gavel/verify/attest"
)

// withoutImageEnv returns an action without the variables that look secret and come from its image, such as the GPG_KEY
// of many public images. They hide nothing from a worker, which gets the image's config too. img may be nil.
func (b *Blobs) withoutImageEnv(ctx context.Context, a *action.Action, img *images.Image) *action.Action {
	if img == nil || !slices.ContainsFunc(a.Env, func(v attest.EnvVar) bool { return looksSecret(v.Name, v.Value) != "" }) {
		return a
	}
	config, err := readBlob(ctx, b.imageBlobs, img.Config, maxImageConfigBytes)
	if err != nil {
		return a // all its variables are checked
	}
	image, _ := ociimage.SurroundingsOf(config) // a malformed config has no variables
	own := *a
	own.Env = slices.DeleteFunc(slices.Clone(a.Env), func(v attest.EnvVar) bool { return slices.Contains(image.Env, v.Name+"="+v.Value) })
	return &own
}
