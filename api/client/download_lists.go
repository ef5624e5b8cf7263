package client

import (
	"context"
	"fmt"
	"path"
	"strings"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/api/storedaction"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/internal/base/shortid"
	"gavel/internal/protocol/resultdiff"
	"gavel/internal/protocol/sideoutputs"
)

// ListInputs returns the entries that a build got in its working directory. Their paths are relative to that directory,
// like those of the outputs. It fails if the farm has removed the inputs, or hides them from this account.
func (f *Farm) ListInputs(ctx context.Context, id [32]byte) ([]tree.Entry, error) {
	b, err := f.Farm().GetBuild(ctx, &gavelv1.GetBuildRequest{Build: id[:]})
	if err != nil {
		return nil, fmt.Errorf("asking for build %s: %w", shortid.Of(id), refusal.Plain(err))
	}
	if len(b.ActionDigest) != 32 {
		return nil, fmt.Errorf("the farm sent no valid action digest for build %s", shortid.Of(id))
	}
	store, err := f.blobs()
	if err != nil {
		return nil, err
	}
	a, err := storedaction.Action(ctx, storedReader{store}, cas.OfSum([32]byte(b.ActionDigest), int64(b.ActionBytes)))
	if err != nil {
		return nil, explainMissingInput(err)
	}
	inputs, err := tree.Load(ctx, store, a.InputRoot, tree.Limits{})
	if err != nil {
		return nil, explainMissingInput(err)
	}
	prefix := strings.TrimPrefix(path.Clean(a.WorkDir)+"/", "./")
	var entries []tree.Entry
	err = inputs.Walk(func(e tree.Entry) error {
		if p, inside := strings.CutPrefix(e.Path, prefix); inside {
			e.Path = p
			entries = append(entries, e)
		}
		return nil
	})
	return entries, err
}

// ListResult returns the entries that Download writes for a build. It does not check that the result is still valid.
func (f *Farm) ListResult(ctx context.Context, id [32]byte) ([]tree.Entry, error) {
	b, err := f.Farm().GetBuild(ctx, &gavelv1.GetBuildRequest{Build: id[:]})
	if err != nil {
		return nil, fmt.Errorf("asking for build %s: %w", shortid.Of(id), refusal.Plain(err))
	}
	if !b.Delivered {
		return nil, fmt.Errorf("build %s has delivered nothing", shortid.Of(id))
	}
	store, err := f.blobs()
	if err != nil {
		return nil, err
	}
	m, err := resultdiff.ReadManifest(ctx, store, b.Manifest, b.ManifestBytes)
	if err != nil {
		return nil, f.explainHiddenBlob(ctx, b, err)
	}
	_, notCompared, err := readAnnex(ctx, store, b)
	if err != nil {
		return nil, f.explainHiddenBlob(ctx, b, err)
	}
	return sideoutputs.Entries(withNotCompared(m, notCompared).Outputs), nil
}
