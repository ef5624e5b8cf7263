package rootfs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"golang.org/x/sys/unix"

	"gavel/internal/base/durable"
	"gavel/internal/base/hostos"
	"gavel/sandbox"
)

// Options control how images are unpacked.
type Options struct {
	// Shift is added to every user and group id of an image, 0 to 65535, to get the owners
	// on this machine. Only root can set owners. Without root, all files belong to this
	// process's user, who can read and enter all of them.
	Shift int
	// Note, if set, is called with a sentence about files that were left out.
	Note func(string)
	// Arch is the processor that the image must be for, as Go names it. If it is empty, this machine's is used.
	Arch string
}

// stagingPrefix begins the names of directories with incomplete roots.
const stagingPrefix = ".gavel-root-"

// staging is a temporary directory of this process, next to the completed images. Sweep leaves it alone as long as it
// is locked.
type staging struct {
	dir  string
	lock *os.File
}

// Unpack unpacks the root file system of img to dir, which must not exist. It checks every
// byte. If it fails, it removes everything. After a crash, Sweep of dir's parent removes
// what was made. Errors that wrap sandbox.ErrRefused are about the image.
func Unpack(ctx context.Context, img sandbox.Image, dir string, opts Options) error {
	if _, err := os.Lstat(dir); err == nil {
		return fmt.Errorf("unpacking an image to %s: %w", dir, fs.ErrExist)
	}
	st, err := stage(filepath.Dir(dir))
	if err != nil {
		return err
	}
	if err := unpackStaged(ctx, img, st, opts); err != nil {
		return errors.Join(err, st.discard())
	}
	return errors.Join(st.commit(dir), st.discard())
}

// stage makes a locked directory below parent, which only this process's user can enter.
// Other users must not be able to run set-user programs of an image that is being unpacked.
func stage(parent string) (*staging, error) {
	for {
		dir, err := os.MkdirTemp(parent, stagingPrefix)
		if err != nil {
			return nil, fmt.Errorf("creating a directory for unpacking an image: %w", err)
		}
		lock, err := lockDir(dir)
		if err == nil {
			return &staging{dir, lock}, nil
		}
		// A sweep may have removed the directory before it was locked.
		if rmErr := os.Remove(dir); rmErr != nil && !errors.Is(rmErr, fs.ErrNotExist) {
			return nil, errors.Join(err, rmErr)
		}
		if !errors.Is(err, hostos.ErrLocked) && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
}

// lockDir opens dir and locks it, so that sweeps leave it alone until it is closed.
func lockDir(dir string) (*os.File, error) {
	d, err := os.Open(dir)
	if err != nil {
		return nil, fmt.Errorf("locking %s: %w", dir, err)
	}
	if err := hostos.TryLock(d); err != nil {
		d.Close()
		return nil, fmt.Errorf("locking %s: %w", dir, err)
	}
	var held, named unix.Stat_t
	if err := errors.Join(unix.Fstat(int(d.Fd()), &held), unix.Lstat(dir, &named)); err != nil || held.Ino != named.Ino {
		d.Close()
		return nil, fmt.Errorf("locking %s: the directory was removed: %w", dir, fs.ErrNotExist)
	}
	return d, nil
}

func (s *staging) root() string { return filepath.Join(s.dir, "root") }

// commit gives the unpacked root its final name. Before that, it writes the content to
// disk. Otherwise a power failure could leave a directory with a final name and incomplete
// files.
func (s *staging) commit(dir string) error {
	if err := unix.Syncfs(int(s.lock.Fd())); err != nil {
		return fmt.Errorf("writing the unpacked image to disk: %w", err)
	}
	if err := unix.Renameat2(unix.AT_FDCWD, s.root(), unix.AT_FDCWD, dir, unix.RENAME_NOREPLACE); err != nil {
		return fmt.Errorf("renaming the unpacked image to %s: %w", dir, err)
	}
	return durable.SyncDir(filepath.Dir(dir))
}

// discard removes the directory and everything in it.
func (s *staging) discard() error {
	return errors.Join(Remove(s.dir), s.lock.Close())
}

// Sweep removes the temporary directories in parent that dead processes left. It leaves
// those of running processes alone.
func Sweep(parent string) error {
	entries, err := os.ReadDir(parent)
	if err != nil {
		return fmt.Errorf("removing incomplete images: %w", err)
	}
	var failed []error
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), stagingPrefix) || !e.IsDir() {
			continue
		}
		dir := filepath.Join(parent, e.Name())
		lock, err := lockDir(dir)
		switch {
		case err == nil:
			failed = append(failed, (&staging{dir, lock}).discard())
		case !errors.Is(err, hostos.ErrLocked) && !errors.Is(err, fs.ErrNotExist):
			failed = append(failed, err)
		}
	}
	return errors.Join(failed...)
}

// unpackStaged unpacks the root of img in st.
func unpackStaged(ctx context.Context, img sandbox.Image, st *staging, opts Options) error {
	if err := img.Validate(cmp.Or(opts.Arch, runtime.GOARCH)); err != nil {
		return err
	}
	if opts.Shift < 0 || opts.Shift > maxShift {
		return fmt.Errorf("the offset for the image's user ids is %d, but must be 0 to %d", opts.Shift, maxShift)
	}
	u, err := newUnpacker(st.root(), opts)
	if err != nil {
		return err
	}
	defer u.close()
	if err := u.image(ctx, img); err != nil {
		return err
	}
	if u.leftOut != nil && opts.Note != nil {
		opts.Note(fmt.Sprintf("%d devices, fifos or links to them in image %s were left out, because a sandbox has its own /dev", u.leftOutCount, img.Root()))
	}
	return nil
}
