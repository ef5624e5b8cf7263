package oci

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"gavel/sandbox/container"
	"gavel/sandbox/oom"
)

// cgroupMounts lists where cgroup hierarchies of either version are mounted. A container's
// cgroup has the same path in each hierarchy that the runtime uses.
type cgroupMounts []string

// findHierarchies reads the mount table.
func findHierarchies() (cgroupMounts, error) {
	table, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		return nil, fmt.Errorf("finding the cgroup mounts: %w", err)
	}
	return parseHierarchies(string(table)), nil
}

func parseHierarchies(mounts string) cgroupMounts {
	var found cgroupMounts
	for line := range strings.Lines(mounts) {
		f := strings.Fields(line)
		if len(f) >= 3 && (f[2] == "cgroup" || f[2] == "cgroup2") {
			found = append(found, strings.ReplaceAll(f[1], `\040`, " "))
		}
	}
	return found
}

// limitSwap returns whether the kernel can limit swap.
func (m cgroupMounts) limitSwap() bool {
	for _, mount := range m {
		for _, file := range []string{"memory.memsw.limit_in_bytes", "*/memory.swap.max"} { // with version 2, the root group does not have the file, but its children do
			if found, err := filepath.Glob(filepath.Join(mount, file)); err == nil && len(found) > 0 {
				return true
			}
		}
	}
	return false
}

// kills reports whether the kernel killed processes in a cgroup for lack of memory, and whose memory limit caused that.
func (m cgroupMounts) kills(group string) oom.Kills {
	for _, mount := range m {
		if kills, err := oom.In(filepath.Join(mount, group)); err == nil && kills != oom.None { // otherwise the group is in another hierarchy
			return kills
		}
	}
	return oom.None
}

// groups returns the existing directories of a cgroup in all hierarchies.
func (m cgroupMounts) groups(group string) []string {
	var found []string
	for _, mount := range m {
		dir := filepath.Join(mount, group)
		if _, err := os.Stat(dir); err == nil {
			found = append(found, dir)
		}
	}
	return found
}

// removeCgroups kills all processes in the owner's cgroups and removes the cgroups. No run
// may be under way.
func (r *Runner) removeCgroups() error {
	mounts, err := findHierarchies()
	if err != nil {
		return err
	}
	groups := mounts.groups(r.name)
	if r.parent != "" {
		groups = append(groups, mounts.groups(path.Join(r.parent, r.name))...)
	}
	if len(groups) == 0 {
		return nil
	}
	container.Kill(r.name, container.KillTimeout)
	var errs []error
	for _, dir := range groups {
		errs = append(errs, removeGroup(dir))
	}
	return errors.Join(errs...)
}

// removeGroup removes a cgroup and the cgroups in it. Their processes must have ended.
func removeGroup(dir string) error {
	giveUp := time.Now().Add(removeTimeout)
	for {
		err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
			if err == nil && e.IsDir() && path != dir {
				if err := removeGroup(path); err != nil {
					return err
				}
				return fs.SkipDir
			}
			return nil // a file of the group, or a directory that is gone already
		})
		if err == nil {
			err = unix.Rmdir(dir)
		}
		if err == nil || errors.Is(err, unix.ENOENT) {
			return nil
		}
		if time.Now().After(giveUp) {
			return fmt.Errorf("removing cgroup %s: %w", dir, err)
		}
		time.Sleep(removePoll)
	}
}

// unifiedControllers returns the controllers of version 2 on a machine that has both
// versions.
func unifiedControllers() []string {
	text, err := os.ReadFile("/sys/fs/cgroup/unified/cgroup.controllers")
	if err != nil {
		return nil
	}
	return strings.Fields(string(text))
}
