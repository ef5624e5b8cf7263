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

// Fill copies the content of each file in dir to the same path below the directory `to`, where an empty file must
// already exist. It preserves modes and times. It skips the paths that the argument `whole` lists, and everything below
// them. Nobody else may change the copy meanwhile.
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
		if err := fillFile(ctx, dir+"/"+name, int(to.Fd()), name, info); err != nil {
			return &fs.PathError{Op: "copying", Path: name, Err: err}
		}
		return nil
	})
}

func fillFile(ctx context.Context, from string, dir int, name string, info fs.FileInfo) error {
	mode := uint32(info.Mode().Perm())
	if err := unix.Fchmodat(dir, name, mode|unix.S_IWUSR, 0); err != nil {
		return err
	}
	if err := write(ctx, from, dir, name); err != nil {
		return err
	}
	if err := unix.Fchmodat(dir, name, mode, 0); err != nil {
		return err
	}
	modified := unix.Timespec(info.Sys().(*syscall.Stat_t).Mtim)
	return unix.UtimesNanoAt(dir, name, []unix.Timespec{modified, modified}, unix.AT_SYMLINK_NOFOLLOW)
}

// pieceBytes is the number of bytes of a file that are copied at a time. Copying one piece takes milliseconds, during
// which this process cannot fork.
const pieceBytes = 8 << 20

func write(ctx context.Context, from string, dir int, name string) error {
	in, err := openNoAtime(from)
	if err != nil {
		return err
	}
	defer in.Close()
	for at := int64(0); ctx.Err() == nil; at += pieceBytes {
		if n, err := writePiece(in, dir, name, at); err != nil || n < pieceBytes {
			return err
		}
	}
	return ctx.Err()
}

// writePiece copies the next piece of in to the offset `at` of the file name, and returns its size.
func writePiece(in *os.File, dir int, name string, at int64) (n int64, err error) {
	// A child that this process forks meanwhile would hold the file open for writing, and the build could not run it (ETXTBSY).
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	fd, err := unix.Openat(dir, name, unix.O_WRONLY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return 0, err
	}
	out := os.NewFile(uintptr(fd), name)
	if _, err = out.Seek(at, io.SeekStart); err == nil {
		n, err = io.Copy(out, io.LimitReader(in, pieceBytes))
	}
	return n, errors.Join(err, out.Close())
}

// walk visits all entries below root/dir, with their paths from root. It follows no symlink but root itself.
// If visit returns fs.SkipDir, walk goes on with the next entry of the same directory.
func walk(root, dir string, visit func(name string, info fs.FileInfo) error) error {
	d, err := openNoAtime(filepath.Join(root, dir))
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

// openNoAtime opens a file or directory for reading without updating its access time, which a later build of the same
// tree could see.
func openNoAtime(name string) (*os.File, error) {
	f, err := os.OpenFile(name, os.O_RDONLY|unix.O_NOATIME, 0)
	if errors.Is(err, unix.EPERM) { // only the owner and root may use that flag
		return os.Open(name)
	}
	return f, err
}
