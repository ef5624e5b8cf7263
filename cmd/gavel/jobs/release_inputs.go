package jobs

import (
	"context"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"gavel/api/refusal"
	"gavel/internal/base/durable"
	"gavel/internal/ociimage"
	"gavel/internal/release/verifying"
	"gavel/sandbox"
)

// stagedInputs returns the staging directory for the inputs that --with-inputs adds to the release.
func (r *run) stagedInputs() string { return filepath.Join(r.stage, verifying.InputsName) }

// writeInputs writes the packages, the content of Git LFS and the images into the folder, if the user asked for them. It
// returns the names that it wrote at the folder's top.
func (r *run) writeInputs(ctx context.Context, folder string) (written []string, err error) {
	rel, staged := r.release, r.stagedInputs()
	if !rel.withInputs {
		return nil, nil
	}
	if err := errors.Join(os.MkdirAll(staged, 0o777), rel.commit.KeepLFS()); err != nil {
		return nil, err
	}
	images := slices.SortedFunc(maps.Values(rel.images), func(a, b sandbox.Image) int { return strings.Compare(a.Root(), b.Root()) })
	if !rel.commit.Flat {
		if copies, _ := os.ReadDir(staged); len(copies) > 0 { // a project need not have any
			err = os.CopyFS(filepath.Join(folder, verifying.InputsName), os.DirFS(staged))
		}
		for _, img := range images {
			err = errors.Join(err, refusal.Plain(ociimage.WriteLayout(ctx, filepath.Join(folder, verifying.ImageDir(img.Root())), img)))
		}
		if verifying.IsFolder(filepath.Join(folder, verifying.InputsName)) {
			written = []string{verifying.InputsName}
		}
		return written, err
	}
	if len(images) > 0 { // the archive is an OCI layout, which may have other files too
		if err := ociimage.WriteLayout(ctx, staged, images...); err != nil {
			return nil, refusal.Plain(err)
		}
	}
	err = durable.File{Temp: ".incoming-*", Mode: durable.Ordinary}.Stream(filepath.Join(folder, verifying.InputsArchive), func(to io.Writer) error {
		return verifying.WriteInputsArchive(to, os.DirFS(staged))
	})
	if err != nil {
		return nil, err
	}
	return []string{verifying.InputsArchive}, nil
}
