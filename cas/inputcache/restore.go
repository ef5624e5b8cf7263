package inputcache

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"gavel/cas/disk"
)

// The names in a cache's directory; see Cache.
const (
	treesName   = "trees"
	volumesName = "volumes"
	rootName    = "root"
)

// name is the directory name of a tree; parseName reads it back.
func (k key) name(bytes int64) string {
	name := fmt.Sprintf("%s_%d_%d_%d_%d_%d", k.root.Hash, k.root.Size, k.options.UID, k.options.GID, k.options.Epoch, bytes)
	if k.options.NoVolume {
		name += noVolumeSuffix
	}
	return name
}

func parseName(name string) (k key, bytes int64, err error) {
	name, k.options.NoVolume = strings.CutSuffix(name, noVolumeSuffix)
	fields := strings.ReplaceAll(name, "_", " ")
	_, err = fmt.Sscanf(fields, "%s %d %d %d %d %d", &k.root.Hash, &k.root.Size, &k.options.UID, &k.options.GID, &k.options.Epoch, &bytes)
	return k, bytes, errors.Join(err, k.root.Validate())
}

// noVolumeSuffix ends the name of a tree with Options.NoVolume.
const noVolumeSuffix = "_files"

// restore finds the trees of an earlier process. It removes those from before a reboot: they were
// never fsynced, and a power cut may have emptied files.
func (c *Cache) restore() error {
	trees, volumes, building := filepath.Join(c.dir, treesName), filepath.Join(c.dir, volumesName), filepath.Join(c.dir, "building")
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	marker := filepath.Join(c.dir, "boot")
	gone := []string{building}
	if last, rerr := os.ReadFile(marker); err != nil || rerr != nil || string(last) != string(boot) {
		gone = append(gone, trees, volumes)
	} else if entries, _ := os.ReadDir(volumes); len(entries) > 0 && !c.canMountVolumes() {
		gone = append(gone, volumes)
	}
	for _, dir := range gone {
		if err := os.RemoveAll(dir); err != nil {
			return err
		}
	}
	err = errors.Join(os.MkdirAll(building, 0o755), os.MkdirAll(trees, 0o755), os.MkdirAll(volumes, 0o755), os.WriteFile(marker, boot, 0o644))
	if err != nil {
		return err
	}
	disk.Spread(building)
	return errors.Join(c.loadTrees(trees, false), c.loadTrees(volumes, true))
}

// loadTrees adds to the cache the trees that an earlier process left in a directory.
func (c *Cache) loadTrees(trees string, volume bool) error {
	found, err := os.ReadDir(trees)
	if err != nil {
		return err
	}
	ready := make(chan struct{})
	close(ready)
	for _, e := range found {
		k, bytes, err := parseName(e.Name())
		info, ierr := e.Info()
		if err = errors.Join(err, ierr); err != nil {
			return fmt.Errorf("unexpected entry %q in the input cache (%w); remove that entry", filepath.Join(trees, e.Name()), err)
		}
		c.trees[k] = &cachedTree{key: k, ready: ready, dir: filepath.Join(trees, e.Name()), volume: volume, bytes: bytes, last: info.ModTime()}
		c.used += bytes
	}
	return nil
}
