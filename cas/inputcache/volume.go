package inputcache

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"gavel/cas"
	"gavel/cas/erofs"
	"gavel/cas/tree"
)

// A volume is a tree in one file, in the format EROFS. To write it takes a fraction of the time in which a file
// system creates the files, and to remove it nearly none. Each use mounts it without a place in any mount namespace,
// so nothing is left mounted when the process dies. That needs root, and Linux 6.15 for a sandbox to show it.

// VolumeUser is implemented by the code that uses a cache's trees. The cache asks it whether volumes (mounted file
// system images) work on this machine.
type VolumeUser interface {
	// TryVolume tests whether the mounted volume at dir is usable, and returns an error if not. It is called at most once.
	TryVolume(dir string) error
	// NoVolumes is called with the reason why volumes do not work on this machine.
	NoVolumes(why error)
}

// suitsVolume reports whether an input tree is faster to write as one mountable file system image (a volume) than as
// separate files. That is so for a tree of many small files.
func suitsVolume(t tree.Totals) bool {
	return t.Entries >= volumeEntries && t.Bytes <= t.Entries*volumeEntryBytes
}

// canMountVolumes reports whether volumes work on this machine. The first call tests one.
func (c *Cache) canMountVolumes() bool {
	c.tried.Do(func() {
		if c.config.Volumes == nil {
			return
		}
		err := c.tryVolume()
		c.volumes = err == nil
		if err != nil {
			c.config.Volumes.NoVolumes(err)
		}
	})
	return c.volumes
}

func (c *Cache) tryVolume() error {
	file := filepath.Join(c.dir, "trial")
	defer os.Remove(file) // the next trial replaces it
	if err := createVolume(file, erofs.Options{Directories: 1}, func(*erofs.Writer) (int64, error) { return 0, nil }); err != nil {
		return err
	}
	dir, unmount, err := mountVolume(file)
	if err != nil {
		return err
	}
	defer unmount()
	return c.config.Volumes.TryVolume(dir)
}

// mountVolume mounts a volume, and returns the name by which this process reaches its tree.
func mountVolume(file string) (dir string, unmount func(), err error) {
	system, err := unix.Fsopen("erofs", unix.FSOPEN_CLOEXEC)
	if err != nil {
		return "", nil, fmt.Errorf("opening the kernel's EROFS driver: %w", err)
	}
	defer unix.Close(system)
	if err := errors.Join(unix.FsconfigSetString(system, "source", file), unix.FsconfigSetFlag(system, "ro"), unix.FsconfigCreate(system)); err != nil {
		return "", nil, fmt.Errorf("opening a file as EROFS: %w", err)
	}
	mount, err := unix.Fsmount(system, unix.FSMOUNT_CLOEXEC, unix.MOUNT_ATTR_RDONLY|unix.MOUNT_ATTR_NOSUID|unix.MOUNT_ATTR_NODEV)
	if err != nil {
		return "", nil, fmt.Errorf("mounting EROFS: %w", err)
	}
	return fmt.Sprintf("/proc/self/fd/%d/%s", mount, rootName), func() { unix.Close(mount) }, nil
}

// createVolume writes a volume (an EROFS image) to a file. fill adds the entries of the tree's root, and returns the
// root's modification time.
func createVolume(file string, o erofs.Options, fill func(*erofs.Writer) (seconds int64, err error)) error {
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	o.Directories++ // the tree lies below the volume's root, so that its name does not end with a link of /proc
	v := erofs.NewWriter(f, o)
	v.Enter(rootName)
	seconds, err := fill(v)
	if err == nil {
		v.Leave(seconds)
		err = v.Close(seconds)
	}
	return errors.Join(err, f.Close())
}

// writeVolume writes a tree as a volume (an EROFS image). The entries get the same owners, modes and times as with
// write.
func (w writer) writeVolume(ctx context.Context, file string, t *tree.Tree) error {
	own := func(id, present int) uint32 {
		if id < 0 {
			return uint32(present)
		}
		return uint32(id)
	}
	o := erofs.Options{UID: own(w.options.UID, os.Geteuid()), GID: own(w.options.GID, os.Getegid()), Directories: countDirectories(t, t.Root)}
	return createVolume(file, o, func(v *erofs.Writer) (int64, error) {
		newest, err := w.fillVolume(ctx, v, t, t.Root)
		return w.timeOf(newest), err
	})
}

// countDirectories returns the number of directories in the subtree d, including d itself.
func countDirectories(t *tree.Tree, d cas.Digest) int {
	n := 1
	for _, below := range t.Directory(d).Directories {
		n += countDirectories(t, below.Digest)
	}
	return n
}

// noFile is used as the newest file's time offset for a directory that contains no files.
const noFile = math.MinInt64

// timeOf returns the time of a directory, given the time offset of the newest file below it.
func (w writer) timeOf(newest int64) int64 {
	if newest == noFile {
		return w.options.Epoch
	}
	return w.options.Epoch + newest
}

// fillVolume adds the entries of a directory, and returns the time offset of the newest file below it.
func (w writer) fillVolume(ctx context.Context, v *erofs.Writer, t *tree.Tree, at cas.Digest) (newest int64, err error) {
	d := t.Directory(at)
	newest = noFile
	for _, f := range d.Files {
		if err := w.addFile(ctx, v, f); err != nil {
			return 0, fmt.Errorf("writing %q: %w", f.Name, err)
		}
		newest = max(newest, f.OffsetSeconds)
	}
	for _, l := range d.Symlinks {
		v.Link(l.Name.String(), l.Target, w.options.Epoch)
	}
	for _, below := range d.Directories {
		v.Enter(below.Name.String())
		its, err := w.fillVolume(ctx, v, t, below.Digest)
		if err != nil {
			return 0, err
		}
		v.Leave(w.timeOf(its))
		newest = max(newest, its)
	}
	return newest, errors.Join(ctx.Err(), v.Err())
}

func (w writer) addFile(ctx context.Context, v *erofs.Writer, f tree.FileNode) error {
	mode, seconds := fs.FileMode(modeOf(tree.Entry{Executable: f.Executable})), w.options.Epoch+f.OffsetSeconds
	r, err := w.blobs.open(ctx, f.Digest)
	if err != nil {
		return err
	}
	defer r.Close()
	v.File(f.Name.String(), mode, seconds, f.Digest.Size, r)
	return v.Err()
}
