package container

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// RemoveGroups removes the cgroups that a container engine has left behind for a dead container. That happens if the
// engine is killed while it starts the container. The kernel removes only empty cgroups, and a killed process may need
// a moment to leave. So RemoveGroups retries for up to the duration `timeout`.
func RemoveGroups(id string, timeout time.Duration) error {
	if id == "" {
		return nil // the empty string is a part of every name
	}
	table, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		return fmt.Errorf("finding the cgroup mounts: %w", err)
	}
	var dirs []string
	for line := range strings.Lines(string(table)) {
		f := strings.Fields(line)
		if len(f) < 3 || f[2] != "cgroup" && f[2] != "cgroup2" {
			continue
		}
		_ = filepath.WalkDir(strings.ReplaceAll(f[1], `\040`, " "), func(path string, e fs.DirEntry, err error) error {
			if err == nil && e.IsDir() && strings.Contains(path, id) {
				dirs = append(dirs, path)
			}
			return nil // cgroups of others may disappear during the walk
		})
	}
	var errs []error
	giveUp := time.Now().Add(timeout)
	for _, dir := range slices.Backward(dirs) { // children before their parents
		err := unix.Rmdir(dir)
		for errors.Is(err, unix.EBUSY) && time.Now().Before(giveUp) {
			time.Sleep(10 * time.Millisecond)
			err = unix.Rmdir(dir)
		}
		if err != nil && !errors.Is(err, unix.ENOENT) {
			errs = append(errs, fmt.Errorf("removing cgroup %s: %w", dir, err))
		}
	}
	return errors.Join(errs...)
}
