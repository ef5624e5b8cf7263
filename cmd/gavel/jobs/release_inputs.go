package jobs

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"gavel/api/refusal"
	"gavel/internal/base/durable"
	"gavel/internal/ociimage"
	"gavel/internal/release/recipe"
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
		return writeArchive(to, os.DirFS(staged))
	})
	if err != nil {
		return nil, err
	}
	return []string{verifying.InputsArchive}, nil
}

// writeArchive writes files as a tar whose bytes depend only on their names and contents.
func writeArchive(to io.Writer, files fs.FS) error {
	out, count := tar.NewWriter(to), 0
	err := fs.WalkDir(files, ".", func(name string, e fs.DirEntry, err error) error { // in lexical order
		if err != nil || e.IsDir() {
			return err
		}
		if count++; count > recipe.MaxInputs {
			return fmt.Errorf("the inputs are more than %d files, which is the limit for %s: leave --with-inputs out", recipe.MaxInputs, verifying.InputsArchive)
		}
		in, err := files.Open(name)
		if err != nil {
			return err
		}
		defer in.Close()
		info, err := in.Stat()
		if err == nil {
			err = out.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: name, Size: info.Size(), Mode: 0o644, ModTime: time.Unix(0, 0), Format: tar.FormatPAX})
		}
		if err == nil {
			_, err = io.Copy(out, in)
		}
		return err
	})
	if err != nil {
		return err
	}
	return out.Close()
}
