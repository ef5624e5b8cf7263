package inputs

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"time"

	erofs "github.com/erofs/go-erofs"
	"golang.org/x/sys/unix"

	"gavel/cas"
	"gavel/cas/pack"
	"gavel/cas/tree"
)

// A volume is a tree in one file, in the format EROFS. To write it takes a fraction of the time in which a file
// system creates the files, and to remove it nearly none. Each use mounts it without a place in any mount namespace,
// so nothing is left mounted when the process dies. That needs root, and Linux 6.15 for a sandbox to show it.

// suitsVolume reports whether a tree is laid out faster as a volume.
func suitsVolume(t tree.Totals) bool {
	return t.Entries >= volumeEntries && t.Bytes <= t.Entries*volumeEntryBytes
}

// mounts reports whether volumes work here. The first call tries one.
func (c *Cache) mounts() bool {
	c.tried.Do(func() {
		if c.config.TryVolume == nil {
			return
		}
		err := c.tryVolume()
		if c.volumes = err == nil; err != nil && c.config.NoVolumes != nil {
			c.config.NoVolumes(err)
		}
	})
	return c.volumes
}

func (c *Cache) tryVolume() error {
	file := filepath.Join(c.dir, "trial")
	defer os.Remove(file) // the next trial replaces it
	if err := createVolume(file, 0, func(v *erofs.Writer) error { return v.Mkdir(rootName, 0o755) }); err != nil {
		return err
	}
	dir, unmount, err := mountVolume(file)
	if err != nil {
		return err
	}
	defer unmount()
	return c.config.TryVolume(dir)
}

// mountVolume mounts a volume, and returns the name by which this process reaches its tree.
func mountVolume(file string) (dir string, unmount func(), err error) {
	system, err := unix.Fsopen("erofs", unix.FSOPEN_CLOEXEC)
	if err != nil {
		return "", nil, fmt.Errorf("asking the kernel for EROFS: %w", err)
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

// createVolume writes the volume that fill describes to a file. Most of its entries have the time epoch.
func createVolume(file string, epoch int64, fill func(*erofs.Writer) error) error {
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	out := &seekingBuffer{bufio.NewWriterSize(f, packTogether), f}
	v := erofs.Create(out, erofs.WithBuildTime(uint64(epoch), 0), erofs.WithTempDir(filepath.Dir(file)))
	return errors.Join(fill(v), v.Close(), out.Flush(), f.Close()) // after an error too, Close releases a temporary file
}

// seekingBuffer is a file with a buffer for writes.
type seekingBuffer struct {
	*bufio.Writer
	file *os.File
}

func (b *seekingBuffer) Seek(offset int64, whence int) (int64, error) {
	if err := b.Flush(); err != nil {
		return 0, err
	}
	return b.file.Seek(offset, whence)
}

// writeVolume writes a tree as a volume, with what write gives its entries.
func (w writer) writeVolume(ctx context.Context, file string, t *tree.Tree) error {
	uid, gid := w.options.UID, w.options.GID
	if uid < 0 {
		uid = os.Geteuid()
	}
	if gid < 0 {
		gid = os.Getegid()
	}
	return createVolume(file, w.options.Epoch, func(v *erofs.Writer) error {
		stamp := func(name string, offsetSeconds int64) error {
			at := time.Unix(w.options.Epoch+offsetSeconds, 0)
			return errors.Join(v.Chown(name, uid, gid), v.Chtimes(name, at, at))
		}
		nameOf := func(p string) string { return path.Join("/"+rootName, p) }
		if err := v.Mkdir(nameOf(""), 0o755); err != nil {
			return err
		}
		var files []tree.Entry
		dirs := []string{""}
		err := t.Walk(func(e tree.Entry) (err error) {
			switch name := nameOf(e.Path); e.Type {
			case tree.Dir:
				dirs = append(dirs, e.Path)
				err = v.Mkdir(name, 0o755)
			case tree.Symlink:
				err = errors.Join(v.Symlink(e.Target, name), stamp(name, 0))
			default:
				files = append(files, e)
				err = errors.Join(ctx.Err(), w.addFile(ctx, v, name, e), stamp(name, e.OffsetSeconds))
			}
			if err != nil {
				return fmt.Errorf("writing %q: %w", e.Path, err)
			}
			return nil
		})
		newest := newestBelow(files)
		for _, p := range dirs {
			if err == nil {
				err = stamp(nameOf(p), newest[p])
			}
		}
		return err
	})
}

// addFile adds a file to a volume.
func (w writer) addFile(ctx context.Context, v *erofs.Writer, name string, e tree.Entry) error {
	f, err := v.Create(name)
	if err != nil {
		return err
	}
	return errors.Join(w.content(ctx, f, e.Digest), f.Chmod(fs.FileMode(modeOf(e))), f.Close())
}

func (w writer) content(ctx context.Context, to io.Writer, d cas.Digest) error {
	if d.Size <= pack.MaxBlobBytes {
		b, err := w.blobs.small(ctx, d)
		if err == nil {
			_, err = to.Write(b)
		}
		return err
	}
	r, err := w.blobs.open(ctx, d)
	if err != nil {
		return err
	}
	defer r.Close()
	_, err = io.Copy(to, r)
	return err
}
