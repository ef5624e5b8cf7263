package service

import (
	"context"
	"slices"

	"gavel/api/action"
	"gavel/coordinator/images"
	"gavel/internal/base/imageenv"
	"gavel/verify/attest"
)

// withoutImageEnv returns a copy of an action without the environment variables that the image itself sets, so
// that the check for secrets skips them. Many public images set variables that look secret, such as GPG_KEY, but a
// worker can read those in the image's config anyway. The action is returned unchanged if img is nil or no
// variable looks secret.
func (b *Blobs) withoutImageEnv(ctx context.Context, a *action.Action, img *images.Image) *action.Action {
	if img == nil || !slices.ContainsFunc(a.Env, func(v attest.EnvVar) bool { return looksSecret(v.Name, v.Value) != "" }) {
		return a
	}
	config, err := readBlob(ctx, b.imageBlobs, img.Config, maxImageConfigBytes)
	if err != nil {
		return a // without the config, all variables are checked
	}
	image, _ := imageenv.Of(config) // a malformed config has no variables
	own := *a
	own.Env = slices.DeleteFunc(slices.Clone(a.Env), func(v attest.EnvVar) bool { return slices.Contains(image.Env, v.Name+"="+v.Value) })
	return &own
}
