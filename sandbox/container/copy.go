package container

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"
)

// copier copies an input tree into a run's tmpfs. It is for runs that vary the files' owner or the order of directory
// entries, which an overlay's lower layer cannot do.
type copier struct {
	owner    int  // user and group; -1 keeps the original's
	reverse  bool // list each directory in the reverse of how its original is listed
	newFirst bool // this kernel's tmpfs lists the newest entry first
	onDisk   bool // ext4 puts a short name into an earlier gap, so the order is not checked
}

// newestFirst reports whether the file system at dir lists the newest entry of a directory first, and not last.
func newestFirst(dir string) (bool, error) {
	probe := filepath.Join(dir, "order")
	if err := os.Mkdir(probe, 0o700); err != nil {
		return false, err
	}
	made := []string{"b", "d", "a", "c"} // a sorted or hashed directory is unlikely to list them in this order or its reverse
	for _, name := range made {
		if err := os.Mkdir(filepath.Join(probe, name), 0o700); err != nil {
			return false, err
		}
	}
	listed, err := list(probe)
	if err != nil {
		return false, err
	}
	if err := os.RemoveAll(probe); err != nil {
		return false, err
	}
	if slices.Equal(listed, made) {
		return false, nil
	}
	slices.Reverse(made)
	if slices.Equal(listed, made) {
		return true, nil
	}
	return false, errors.New("directory order cannot be varied on this machine: the kernel's tmpfs does not list entries in creation order or in reverse creation order")
}

// list returns a directory's entries in the order in which a command would read them.
func list(dir string) ([]string, error) {
	d, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	defer d.Close()
	return d.Readdirnames(-1)
}

// directory copies the directory from to the new directory to.
func (c copier) directory(from, to string) error {
	names, err := list(from)
	if err != nil {
		return err
	}
	if c.reverse {
		slices.Reverse(names)
	}
	if err := os.Mkdir(to, 0o700); err != nil {
		return err
	}
	making := slices.Clone(names)
	if c.newFirst {
		slices.Reverse(making)
	}
	for _, name := range making {
		if err := c.entry(filepath.Join(from, name), filepath.Join(to, name)); err != nil {
			return err
		}
	}
	if listed, err := list(to); err != nil || !c.onDisk && !slices.Equal(listed, names) {
		return errors.Join(fmt.Errorf("the copy of the input directory %s lists its entries in the wrong order", from), err)
	}
	return c.attributes(from, to)
}

func (c copier) entry(from, to string) error {
	info, err := os.Lstat(from)
	if err != nil {
		return err
	}
	switch {
	case info.IsDir():
		return c.directory(from, to)
	case info.Mode().IsRegular():
		if err := copyFile(from, to); err != nil {
			return err
		}
	case info.Mode()&os.ModeSymlink != 0:
		target, err := os.Readlink(from)
		if err != nil {
			return err
		}
		if err := os.Symlink(target, to); err != nil {
			return err
		}
	default:
		return fmt.Errorf("the input %s is not a file, directory or symlink", from)
	}
	return c.attributes(from, to)
}

func copyFile(from, to string) error {
	src, err := os.Open(from)
	if err != nil {
		return err
	}
	defer src.Close()
	dst, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(dst, src)
	return errors.Join(err, dst.Close())
}

// attributes gives a copy its owner, and the mode and times of the original.
func (c copier) attributes(from, to string) error {
	var st unix.Stat_t
	if err := unix.Lstat(from, &st); err != nil {
		return fmt.Errorf("reading the attributes of input %s: %w", from, err)
	}
	err := os.Lchown(to, c.owner, c.owner)
	if st.Mode&unix.S_IFMT != unix.S_IFLNK && err == nil {
		err = unix.Chmod(to, st.Mode&0o7777)
	}
	if err == nil {
		err = unix.UtimesNanoAt(unix.AT_FDCWD, to, []unix.Timespec{st.Atim, st.Mtim}, unix.AT_SYMLINK_NOFOLLOW)
	}
	if err != nil {
		return fmt.Errorf("copying the attributes of input %s: %w", from, err)
	}
	return nil
}
