// Package treecopy copies input trees with their modes and times. It is small enough for the first processes of
// sandboxes.
package treecopy

import (
	"io"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// Directory copies the content of src to the existing directory dst: files, directories
// and links, with their modes and times. Inputs have nothing else. It makes the entries in
// the order in which src lists them, or with lastFirst in the reverse order.
func Directory(src, dst string, lastFirst bool) error {
	names, err := List(src)
	if err != nil {
		return err
	}
	if lastFirst {
		slices.Reverse(names)
	}
	for _, name := range names {
		if err := Entry(src+"/"+name, dst+"/"+name, lastFirst); err != nil {
			return err
		}
	}
	return nil
}

// Entry copies one entry, with everything in it.
func Entry(from, to string, lastFirst bool) error {
	var st unix.Stat_t
	if err := unix.Lstat(from, &st); err != nil {
		return err
	}
	var err error
	switch st.Mode & unix.S_IFMT {
	case unix.S_IFDIR:
		if err = unix.Mkdir(to, 0o755); err == nil {
			err = Directory(from, to, lastFirst)
		}
	case unix.S_IFREG:
		err = copyContent(from, to)
	case unix.S_IFLNK:
		var target string
		if target, err = os.Readlink(from); err == nil {
			err = unix.Symlink(target, to)
		}
	default:
		err = unix.EINVAL
	}
	if err != nil {
		return err
	}
	return Attributes(to, st)
}

// Attributes gives an entry the mode and the time of st.
func Attributes(to string, st unix.Stat_t) error {
	if st.Mode&unix.S_IFMT != unix.S_IFLNK {
		if err := unix.Chmod(to, st.Mode&0o777); err != nil {
			return err
		}
	}
	return unix.UtimesNanoAt(unix.AT_FDCWD, to, []unix.Timespec{st.Mtim, st.Mtim}, unix.AT_SYMLINK_NOFOLLOW)
}

func copyContent(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	if _, err := io.Copy(out, in); err != nil {
		out.Close()
		return err
	}
	return out.Close()
}

// List returns the names in a directory, in the order in which the directory lists them.
func List(dir string) ([]string, error) {
	d, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	defer d.Close()
	return d.Readdirnames(-1)
}
