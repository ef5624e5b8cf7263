package inputcopy

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

// Measure returns the size of a copy of all that is in dir.
func Measure(dir string) (size Size, err error) {
	err = walk(dir, "", func(_ string, info fs.FileInfo) error {
		switch {
		case info.IsDir():
			size.AddDir()
		case info.Mode().IsRegular():
			size.AddFile(info.Size())
		default:
			size.AddLink(info.Size())
		}
		return nil
	})
	return size, err
}

// Fill writes the content of the files in dir to their empty copies below `to`, and keeps their modes and times. It leaves out
// the paths in `whole`, with all that is below them. Nobody else may change the copy meanwhile.
func Fill(ctx context.Context, dir string, to *os.File, whole []string) error {
	whole = slices.Sorted(slices.Values(whole))
	return walk(dir, "", func(name string, info fs.FileInfo) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		if _, found := slices.BinarySearch(whole, name); found {
			return fs.SkipDir
		}
		if !info.Mode().IsRegular() || info.Size() == 0 {
			return nil
		}
		if err := fillFile(dir+"/"+name, int(to.Fd()), name, info); err != nil {
			return &fs.PathError{Op: "copying", Path: name, Err: err}
		}
		return nil
	})
}

func fillFile(from string, dir int, name string, info fs.FileInfo) error {
	mode := uint32(info.Mode().Perm())
	if err := unix.Fchmodat(dir, name, mode|unix.S_IWUSR, 0); err != nil {
		return err
	}
	if err := write(from, dir, name); err != nil {
		return err
	}
	if err := unix.Fchmodat(dir, name, mode, 0); err != nil {
		return err
	}
	modified := unix.Timespec(info.Sys().(*syscall.Stat_t).Mtim)
	return unix.UtimesNanoAt(dir, name, []unix.Timespec{modified, modified}, unix.AT_SYMLINK_NOFOLLOW)
}

func write(from string, dir int, name string) error {
	in, err := openUnseen(from)
	if err != nil {
		return err
	}
	defer in.Close()
	// A child that this process forks meanwhile would hold the file open for writing, and the build could not run it (ETXTBSY).
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	fd, err := unix.Openat(dir, name, unix.O_WRONLY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	out := os.NewFile(uintptr(fd), name)
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close())
}

// walk visits all entries below root/dir, with their paths from root. It follows no symlink but root itself.
// If visit returns fs.SkipDir, walk goes on with the next entry of the same directory.
func walk(root, dir string, visit func(name string, info fs.FileInfo) error) error {
	d, err := openUnseen(filepath.Join(root, dir))
	if err != nil {
		return err
	}
	entries, err := d.Readdir(-1)
	if err := errors.Join(err, d.Close()); err != nil {
		return err
	}
	for _, info := range entries {
		name := path.Join(dir, info.Name())
		err := visit(name, info)
		if err == nil && info.IsDir() {
			err = walk(root, name, visit)
		}
		if err != nil && !errors.Is(err, fs.SkipDir) {
			return err
		}
	}
	return nil
}

// openUnseen opens a file or directory for reading. Its access time stays, because a later build of the same tree can see it.
func openUnseen(name string) (*os.File, error) {
	f, err := os.OpenFile(name, os.O_RDONLY|unix.O_NOATIME, 0)
	if errors.Is(err, unix.EPERM) { // only the owner and root may use that flag
		return os.Open(name)
	}
	return f, err
}
