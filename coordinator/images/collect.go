package images

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"gavel/cas/disk"
)

// Collection configures Collect.
type Collection struct {
	// Unwanted returns a function that reports whether an unnamed image may be removed. While Unwanted runs, nothing else
	// changes the registry, and no new build can start to need an image that it allows to be removed.
	Unwanted func() (func(*Image) bool, error)
	// Sweep is called after the records of unwanted images are removed. It gets the hashes
	// of all blobs that the other images need, and the hashes of the removed images. A crash
	// before Sweep leaves blobs that no record names; the next collection removes them.
	Sweep func(needed, gone map[string]bool) error
	// Dry makes the collection a dry run, which removes no image's record. The callback Sweep is still called.
	Dry bool
}

// Collect removes images that nothing needs, and returns them.
func (r *Registry) Collect(ctx context.Context, c Collection) (gone []*Image, err error) {
	if err := r.Refresh(ctx); err != nil {
		return nil, err
	}
	err = r.change(ctx, func() error {
		all, err := r.List()
		if err != nil {
			return err
		}
		unwanted, err := c.Unwanted()
		if err != nil {
			return err
		}
		needed, freed := make(map[string]bool), make(map[string]bool)
		for i := range all {
			img := &all[i].Image
			goes := len(all[i].Names) == 0 && unwanted(img)
			if goes {
				if goes, err = r.unusedFor(img, admission); err != nil {
					return err
				}
			}
			set := needed
			if goes {
				set, gone = freed, append(gone, img)
			}
			for _, d := range img.Blobs() {
				set[d.Hash] = true
			}
		}
		if !c.Dry {
			if err := r.forget(gone); err != nil {
				return err
			}
		}
		return c.Sweep(needed, freed)
	})
	return gone, err
}

// unusedFor reports whether the image has not been used in a submission for at least the given duration.
func (r *Registry) unusedFor(img *Image, long time.Duration) (bool, error) {
	info, err := os.Lstat(r.recordFile(img.Config.Hash))
	if err != nil {
		return false, fmt.Errorf("reading an image's last-use time: %w", err)
	}
	return time.Since(info.ModTime()) >= long, nil
}

func (r *Registry) forget(gone []*Image) error {
	for _, img := range gone {
		r.known.Remove(img.Config.Hash)
		if err := r.remove(r.recordFile(img.Config.Hash)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("removing an image record: %w", err)
		}
	}
	return disk.SyncDir(filepath.Join(r.dir, "records"))
}
