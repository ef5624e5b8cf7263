package buildindex

import (
	"context"
	"encoding/hex"
	"errors"
	"io/fs"
	"time"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/display"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
	"gavel/verify/logleaves"
)

// facts holds the details of a build that one reader is allowed to see.
type facts struct {
	*display.Facts
	store cas.Opener // nil if the reader may not read the build's files
}

// readFacts loads the details of a build. It skips missing or malformed files, and fails only if the store fails.
func readFacts(ctx context.Context, b *gavelv1.Build, store cas.Opener) (f facts, err error) {
	f = facts{&display.Facts{Build: b}, store}
	if store != nil {
		f.Facts, err = display.ReadOverview(ctx, display.Blobs{Opener: store}, f.Build)
	}
	return f, storeFailure(ctx, err)
}

func storeFailure(ctx context.Context, err error) error {
	if cas.StoreFailed(err) {
		return err
	}
	return ctx.Err()
}

// actions returns the rows of a shift, or the one action of another build. It returns nil if they cannot be read.
func (f facts) actions(ctx context.Context) ([]*action.Action, error) {
	if f.Action == nil {
		return nil, nil
	}
	if f.Action.Rows() == 0 {
		return []*action.Action{f.Action}, nil
	}
	rows, err := f.Action.ReadRows(func(d cas.Digest) ([]byte, error) { return cas.ReadAll(ctx, f.store, d) })
	return rows, storeFailure(ctx, err)
}

// Dated returns o, after setting its date to the time at which the build settled if it has no date.
func Dated(o *display.Overview, t *build.Transcript) *display.Overview {
	if o.Date.IsZero() {
		o.Date = time.UnixMilli(t.WallMillis).UTC()
	}
	return o
}

// digestsOf returns the digests under which an action is found: its own, and its commit.
func digestsOf(a *action.Action) [][]byte {
	sum := a.Digest.Sum()
	if _, commit, err := attest.ParseSource(a.Source); err == nil {
		raw, _ := hex.DecodeString(commit) // ParseSource has checked it
		return [][]byte{sum[:], raw}
	}
	return [][]byte{sum[:]}
}

// outputsOf returns the files of a build's delivered result, which the log has.
func (x *Index) outputsOf(ctx context.Context, b *build.Build) (files []build.Output, _ error) {
	content, _, delivered := logleaves.DeliveredManifest(b)
	if !delivered {
		return nil, nil
	}
	raw, err := x.Files.Read(ctx, logleaves.ManifestPath(content), build.MaxManifestBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	var m build.Manifest
	err = wire.Decode(raw, &m)
	for _, o := range m.Outputs {
		if o.Type == build.OutputFile {
			files = append(files, o)
		}
	}
	return files, err
}
