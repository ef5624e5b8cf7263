package images

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"gavel/cas/disk"
	"gavel/internal/ociimage"
)

// maxAllowed bounds the list of allowed registries, which each pull reads.
const maxAllowed = 256

// allowance is the content of a file in allowed/. It names one registry from which the farm may pull images.
type allowance struct {
	Prefix string `json:"prefix"`
}

func (r *Registry) allowedFile(prefix string) string {
	return filepath.Join(r.dir, "allowed", fileOf(prefix))
}

// Allowed returns the sorted prefixes (HOST or HOST/PATH) of the registries from which the farm may pull images.
func (r *Registry) Allowed() (prefixes []string, err error) {
	files, err := os.ReadDir(filepath.Join(r.dir, "allowed"))
	if err != nil {
		return nil, fmt.Errorf("listing the allowed registries: %w", err)
	}
	for _, f := range files {
		if !strings.HasSuffix(f.Name(), ".json") {
			continue
		}
		var a allowance
		if err := r.read(filepath.Join(r.dir, "allowed", f.Name()), &a); err == nil {
			prefixes = append(prefixes, a.Prefix)
		} else if !errors.Is(err, ErrNotFound) {
			return nil, err
		}
	}
	slices.Sort(prefixes)
	return prefixes, nil
}

// Allow adds a prefix (HOST or HOST/PATH) to the registries from which the farm may pull. If withdraw is true, it
// removes the prefix.
func (r *Registry) Allow(ctx context.Context, text string, withdraw bool) error {
	prefix, err := ociimage.ParsePrefix(text)
	if err != nil {
		return err
	}
	if err := r.Refresh(ctx); err != nil {
		return err
	}
	return r.change(ctx, func() error {
		all, err := r.Allowed()
		switch there := slices.Contains(all, prefix); {
		case err != nil:
			return err
		case withdraw && !there: // a repeated call has the same outcome
			return nil
		case withdraw:
			return errors.Join(r.remove(r.allowedFile(prefix)), disk.SyncDir(filepath.Join(r.dir, "allowed")))
		case !there && len(all) >= maxAllowed:
			return fmt.Errorf("%w: the limit of %d allowed registries is reached: remove one with gavel image disallow", ErrFull, len(all))
		}
		return r.set(r.allowedFile(prefix), allowance{prefix})
	})
}
