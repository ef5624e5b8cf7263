package running

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"gavel/api/refusal"
	"gavel/internal/ociimage"
	"gavel/internal/release/verifying"
)

// writeInputs adds the packages and the images to the folder, if the user has asked for them.
func (r *run) writeInputs(ctx context.Context) (written []string, _ error) {
	rel := r.release
	if !rel.withInputs {
		return nil, nil
	}
	var errs []error
	if _, err := os.Stat(rel.commit.Packages.Copies); err == nil { // a project need not have packages
		errs = append(errs, os.CopyFS(filepath.Join(rel.folder, verifying.PackagesDir), os.DirFS(rel.commit.Packages.Copies)))
	}
	for image, img := range rel.images {
		errs = append(errs, refusal.Plain(ociimage.WriteLayout(ctx, filepath.Join(rel.folder, verifying.ImageDir(image)), img)))
	}
	return nil, errors.Join(errs...)
}
