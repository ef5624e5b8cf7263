//go:build linux

package inputcache

import (
	"fmt"
	"strings"
	"testing"

	"gavel/cas/pack"
	"gavel/internal/base/hostos"
	"gavel/internal/testkit/faults"
	"gavel/internal/testkit/machineneeds"
)

// The cache counted only bytes, so it kept all inodes of a disk, and every later build failed.
func TestTheCacheTrimsForInodes(t *testing.T) {
	machineneeds.Root(t)
	for name, c := range map[string]struct{ inodes, projects, files, fileBytes, stay int }{
		"small files":        {2000, 6, 400, 0, 2},
		"large files":        {600, 16, 40, pack.MaxBlobBytes, 1},
		"no limit of inodes": {0, 6, 400, 0, 6},
	} {
		t.Run(name, func(t *testing.T) {
			dir := faults.DiskWithInodes(t, c.inodes)
			r, cache := newRemote(t), openCache(t, dir, Config{})
			defer cache.Close()
			for project := range c.projects {
				files := map[string]string{}
				for n := range c.files {
					files[fmt.Sprint(n)] = fmt.Sprint(project, "-", n, strings.Repeat("x", c.fileBytes))
				}
				use(t, cache, r, files)
				if inodes := hostos.InodesOf(dir); inodes.Full() {
					t.Fatalf("after project %d the disk has %+v", project, inodes)
				}
			}
			if len(cache.trees) < c.stay {
				t.Errorf("%d trees stay, want at least %d", len(cache.trees), c.stay)
			}
		})
	}
}
