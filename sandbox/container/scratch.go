package container

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"gavel/internal/base/inputcopy"
	"gavel/internal/base/sizedvolume"
	"gavel/sandbox"
)

// Scratch is one run's mount point. A tmpfs is mounted on it, with the layers of the run's
// build directory or with a copy of its inputs.
type Scratch struct {
	Dir   string
	place *Place // nil only in tests that make no files
}

// Tree describes the build directory that a run needs.
type Tree struct {
	InputDir string
	Bytes    int64 // how much may be written to it
	Epoch    int64 // modification time of its root, in seconds since 1970
	Owner    int   // the machine's id of the user and group that own its root, and a copy's files
	Root     int   // the machine's id of the container's root
	Hostname string
	OnDisk   bool // see sandbox.Spec.OnDisk
	// Copied says that the inputs are copied instead of overlaid, which is necessary for a different owner or for Reversed.
	// Reversed says that directories list their entries in reverse order.
	Copied, Reversed bool
	// Standing lists the declared outputs that already exist among the inputs, and that the command must produce again. It
	// is nil if there are none.
	Standing *sandbox.Standing
}

// TreeOf describes the build directory for s. s.Limits must have its defaults filled in. base is the host UID of the
// container's user 0.
func TreeOf(s sandbox.Spec, base int) Tree {
	v, root := s.Surroundings(), base
	if s.Profile.OneUser { // the command's user owns what root would
		root += v.UID
	}
	return Tree{
		InputDir: s.InputDir, Bytes: s.Limits.DiskBytes, Epoch: s.FileEpoch(), Owner: base + v.UID, Root: root, Hostname: v.Hostname, OnDisk: s.OnDisk,
		Copied: s.VariesInputs(), Reversed: v.ReverseOrder,
	}
}

// Make mounts a tmpfs for t and prepares the layers of the overlay. The lower layer is a
// symlink to the input tree, so that mount options never contain a path from outside. The
// root of the overlay gets its owner, mode and times from the upper layer.
func (s Scratch) Make(t Tree) error {
	if err := s.mount(t); err != nil {
		return err
	}
	fill := s.layers
	if t.Copied {
		fill = s.copy
	}
	if err := errors.Join(fill(t), s.writeNames(t)); err != nil {
		return errors.Join(fmt.Errorf("preparing a run's scratch directory: %w", err), s.Remove())
	}
	return nil
}

// mount makes the directory and mounts the tmpfs on it.
func (s Scratch) mount(t Tree) error {
	err := os.Mkdir(s.Dir, 0o700)
	if errors.Is(err, os.ErrNotExist) {
		if err = s.place.repair(); err == nil {
			err = os.Mkdir(s.Dir, 0o700)
		}
	}
	if err != nil && !errors.Is(err, os.ErrExist) {
		return fmt.Errorf("creating a run's scratch directory: %w", err)
	}
	size := t.Bytes + namesBytes + t.standingBytes()
	if t.Copied {
		inputs, err := inputcopy.Measure(t.InputDir)
		if err != nil {
			return errors.Join(fmt.Errorf("measuring the input tree: %w", err), os.Remove(s.Dir))
		}
		size += inputs.DiskBytes()
	}
	if t.OnDisk && s.mountDisk(size, t.Root) == nil { // otherwise Collect says that it was memory
		return nil
	}
	err = unix.Mount("gavel", s.Dir, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, fmt.Sprintf("mode=0710,gid=%d,size=%d", s.place.group, size))
	if errors.Is(err, unix.EPERM) {
		return errors.Join(errors.New("this sandbox mounts a file system for each build, and only root may do that; run the worker as root, or use --sandbox native"), os.Remove(s.Dir))
	}
	if err != nil {
		return errors.Join(fmt.Errorf("mounting a tmpfs on %s: %w", s.Dir, err), os.Remove(s.Dir))
	}
	return nil
}

// mountDisk mounts a file system on disk in place of the tmpfs.
func (s Scratch) mountDisk(size int64, root int) error {
	mount, err := sizedvolume.Scratch(context.Background(), s.place.Dir, size, root) // it takes milliseconds
	if err != nil {
		return err
	}
	defer mount.Close()
	if err := errors.Join(os.Chown(sizedvolume.Path(mount), 0, s.place.group), os.Chmod(sizedvolume.Path(mount), 0o710)); err != nil {
		return err
	}
	return unix.MoveMount(int(mount.Fd()), "", unix.AT_FDCWD, s.Dir, unix.MOVE_MOUNT_F_EMPTY_PATH)
}

// Tmp returns the directory to bind as /tmp. ok is false unless the run is on disk.
func (s Scratch) Tmp() (dir string, ok bool) {
	_, err := os.Lstat(s.path(sizedvolume.Tmp))
	return s.path(sizedvolume.Tmp), err == nil
}

func (s Scratch) layers(t Tree) error {
	for _, name := range []string{"upper", "work", "merged"} {
		if err := os.Mkdir(s.path(name), 0o755); err != nil {
			return err
		}
	}
	if err := s.copyStanding(t); err != nil {
		return err
	}
	upper, epoch := s.path("upper"), time.Unix(t.Epoch, 0)
	return errors.Join(
		os.Symlink(t.InputDir, s.path("lower")),
		os.Chmod(upper, 0o755), // independent of this process's umask
		os.Chown(upper, t.Owner, t.Owner),
		os.Chtimes(upper, epoch, epoch),
	)
}

// copy copies the input tree to the tmpfs.
func (s Scratch) copy(t Tree) error {
	newFirst, err := newestFirst(s.Dir)
	if err != nil {
		return err
	}
	copied := s.path("copy")
	if err := (copier{owner: t.Owner, reverse: t.Reversed, newFirst: newFirst, onDisk: t.OnDisk}).directory(t.InputDir, copied); err != nil {
		return err
	}
	epoch := time.Unix(t.Epoch, 0)
	return errors.Join(os.Chmod(copied, 0o755), os.Chtimes(copied, epoch, epoch))
}

// Copy returns the copy of the input tree, which is to be shown as the build directory. ok
// is false if the tree was not Copied.
func (s Scratch) Copy() (dir string, ok bool) {
	_, err := os.Lstat(s.path("copy"))
	return s.path("copy"), err == nil
}

func (s Scratch) path(name string) string { return filepath.Join(s.Dir, name) }

// OverlayOptions returns the mount options of the build directory.
func (s Scratch) OverlayOptions() string {
	return "lowerdir=" + s.path("lower") + ",upperdir=" + s.path("upper") + ",workdir=" + s.path("work")
}

// Show mounts the overlay for the build directory and returns its path, which the caller binds into a container. Nobody
// else may then mount the overlay. If the inputs were copied instead, Show returns the path of the copy. Call
// Scratch.Open only after Show.
func (s Scratch) Show() (string, error) {
	if dir, ok := s.Copy(); ok {
		return dir, nil
	}
	if err := unix.Mount("gavel", s.path("merged"), "overlay", unix.MS_NOSUID|unix.MS_NODEV, s.OverlayOptions()); err != nil {
		return "", fmt.Errorf("mounting the build directory: %w", err)
	}
	return s.path("merged"), nil
}

// MountRoot mounts a container's root file system and returns its path. The root is a read-only overlay of the
// directories in `trees`, of which earlier ones hide later ones.
//
// An extra top layer holds an empty directory for each key of `points`, with the given mode. These are mount points,
// which the OCI runtime cannot create in a read-only root. The top layer also holds /etc/hosts and the other NameFiles,
// unless /etc is not a directory in the last tree.
func (s Scratch) MountRoot(t Tree, points map[string]os.FileMode, trees ...string) (string, error) {
	for p := range points {
		if err := os.MkdirAll(filepath.Join(s.path("points"), p), 0o755); err != nil {
			return "", fmt.Errorf("creating mount points in the root file system: %w", err)
		}
	}
	when := time.Unix(t.Epoch, 0)
	err := filepath.WalkDir(s.path("points"), func(dir string, _ os.DirEntry, err error) error {
		mode, named := points[strings.TrimPrefix(dir, s.path("points")+"/")]
		if !named {
			mode = 0o755
		}
		// Nothing is written after this, so the times stay.
		return errors.Join(err, os.Chown(dir, t.Root, t.Root), os.Chmod(dir, mode), os.Chtimes(dir, when, when))
	})
	if err != nil {
		return "", fmt.Errorf("creating mount points in the root file system: %w", err)
	}
	if err := s.overlayNames(t, trees[len(trees)-1]); err != nil {
		return "", err
	}
	lower := s.path("points")
	for i, tree := range trees {
		link := s.path(fmt.Sprintf("tree%d", i)) // a symlink, so that mount options never contain a path from outside
		if err := os.Symlink(tree, link); err != nil {
			return "", fmt.Errorf("linking the layers of a root file system: %w", err)
		}
		lower += ":" + link
	}
	root := s.path("root")
	if err := os.Mkdir(root, 0o755); err != nil {
		return "", fmt.Errorf("creating the root file system: %w", err)
	}
	// Without an upper layer, nobody can write to the root or to the trees behind it.
	if err := unix.Mount("gavel", root, "overlay", unix.MS_RDONLY|unix.MS_NOSUID|unix.MS_NODEV, "lowerdir="+lower); err != nil {
		return "", fmt.Errorf("mounting the root file system: %w", err)
	}
	return root, nil
}

// Open opens the build directory as the command left it. It mounts the overlay for that, so
// no other mount of it may be left. Remove unmounts it again.
func (s Scratch) Open() (*os.File, error) {
	if dir, ok := s.Copy(); ok {
		return os.Open(dir)
	}
	if dir, ok := s.Slot(); ok {
		return os.Open(dir) // Fill mounted it
	}
	var fs unix.Statfs_t
	if err := unix.Statfs(s.path("merged"), &fs); err == nil && fs.Type == unix.OVERLAYFS_SUPER_MAGIC {
		return os.Open(s.path("merged")) // Show mounted it
	}
	err := unix.Mount("gavel", s.path("merged"), "overlay", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, s.OverlayOptions())
	if err != nil {
		return nil, fmt.Errorf("mounting the build directory to collect outputs: %w", err)
	}
	return os.Open(s.path("merged"))
}

// Remove unmounts everything at and in the directory, and removes the directory. The memory
// is free when no other process uses the mounts any more.
func (s Scratch) Remove() error {
	for _, dir := range []string{s.path("root"), s.path("merged"), s.path(slotDir), s.Dir} {
		for {
			err := unix.Unmount(dir, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW)
			if errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENOENT) { // EINVAL: not a mount point; ENOENT: does not exist
				break
			}
			if err != nil {
				return fmt.Errorf("unmounting %s: %w", dir, err)
			}
		}
	}
	if err := os.Remove(s.Dir); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}
