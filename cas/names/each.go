//go:build linux

package names

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"gavel/cas"
	"gavel/cas/disk"
)

// Each calls visit for every BLAKE3 name on this machine, until visit fails.
func (t *Table) Each(ctx context.Context, visit func(other cas.Digest, made time.Time) error) error {
	return disk.Walk(ctx, filepath.Join(t.dir, toOwn), func(parent string, info fs.FileInfo) error {
		target, _ := os.Readlink(filepath.Join(t.dir, toOwn, parent, info.Name()))
		own, _ := cas.ParseDigest(target)
		other, err := cas.NewDigest(info.Name(), own.Size)
		if err != nil {
			return nil // the file is no name, or has been swept
		}
		return visit(other, info.ModTime())
	})
}
