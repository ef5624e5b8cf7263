package native

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"gavel/internal/base/sizedvolume"
	"gavel/sandbox"
	"gavel/sandbox/native/box"
)

// warmTree is the mount point of the file system with the tool caches that are kept between builds. The inputs are
// later mounted over workRoot, which hides this path.
const warmTree = workRoot + "/warm"

// writable are the flags of mounts that a command writes to.
const writable = unix.MOUNT_ATTR_NOSUID | unix.MOUNT_ATTR_NODEV

// scratch creates the writable file system on disk for a command. held is the space that the inputs take there from the
// start.
func (r *Runner) scratch(ctx context.Context, s sandbox.Spec, held int64) (*os.File, error) {
	if !r.ranged {
		return nil, errors.New("disk volumes need root, but the worker does not run as root")
	}
	root, owner := IDBase, hostUID(s)
	if s.Profile.OneUser {
		root = owner
	}
	mount, err := sizedvolume.Scratch(ctx, r.dir, s.Limits.DiskBytes+held, root)
	if err != nil {
		return nil, err
	}
	if err := os.Chown(sizedvolume.Path(mount), owner, owner); err != nil {
		return nil, errors.Join(fmt.Errorf("preparing a volume: %w", err), mount.Close())
	}
	return mount, nil
}

// mounted returns the step that attaches a detached mount at target. openTrees recognises such a step by its empty
// Source.
func mounted(mount *os.File, target string) box.Step {
	return box.Step{Op: box.Tree, FD: int32(mount.Fd()), Target: target, Flags: writable}
}

// onDisk returns the steps that put workRoot and /tmp on a scratch file system.
func onDisk(scratch *os.File) []box.Step {
	return []box.Step{mounted(scratch, workRoot), {Op: box.Bind, Source: workRoot + "/" + sizedvolume.Tmp, Target: "tmp", Flags: writable}}
}

// warmSteps returns the steps that make the cache directories of a sandbox.Warm, which may be nil, and mount them if they
// are on disk.
func warmSteps(w *sandbox.Warm) (steps []box.Step) {
	if w == nil {
		return nil
	}
	for _, dir := range w.Dirs {
		steps = append(steps, box.Step{Op: box.Home, Target: "tmp/" + dir})
	}
	if w.Mount == nil {
		return steps
	}
	steps = append(steps, directory(warmTree), mounted(w.Mount, warmTree))
	for i, dir := range w.Dirs {
		steps = append(steps, box.Step{Op: box.Bind, Source: warmTree + "/" + strconv.Itoa(i), Target: "tmp/" + dir, Flags: writable})
	}
	return steps
}

// copiesWarm reports whether the command gets warm directories as a copy in its /tmp.
func copiesWarm(s sandbox.Spec) bool { return s.Warm != nil && s.Warm.Fill != nil }

// fillWarm copies the warm directories into the /tmp of a sandbox whose command has not started. work is the sandbox's
// build directory. This process writes the copy, so the copy lies outside the command's cgroup.
func fillWarm(ctx context.Context, s sandbox.Spec, work *os.File) error {
	if !copiesWarm(s) {
		return nil
	}
	up := strings.Repeat("../", strings.Count(s.Surroundings().WorkRoot, "/"))
	fd, err := unix.Openat(int(work.Fd()), up+"tmp", unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return unavailable(fmt.Errorf("opening the sandbox's /tmp: %w", err))
	}
	tmp := os.NewFile(uintptr(fd), "/tmp")
	defer tmp.Close()
	err = s.Warm.Fill(ctx, tmp)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		return unavailable(fmt.Errorf("copying the warm cache: %w", err))
	}
	return nil
}
