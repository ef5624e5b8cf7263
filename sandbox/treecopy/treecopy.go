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
	return copier{lastFirst: lastFirst}.directory(src, dst)
}

// Hollow is like Directory, but leaves the files empty. Only the paths in `whole`, which are relative
// to src, are copied with their content.
func Hollow(src, dst string, lastFirst bool, whole []string) error {
	c := copier{lastFirst: lastFirst, hollow: true, whole: map[string]bool{}}
	for _, p := range whole {
		c.whole[src+"/"+p] = true
	}
	return c.directory(src, dst)
}

type copier struct {
	lastFirst bool
	hollow    bool            // files stay empty
	whole     map[string]bool // sources at which hollow ends
}

func (c copier) directory(src, dst string) error {
	names, err := List(src)
	if err != nil {
		return err
	}
	if c.lastFirst {
		slices.Reverse(names)
	}
	for _, name := range names {
		if err := c.entry(src+"/"+name, dst+"/"+name); err != nil {
			return err
		}
	}
	return nil
}

// Entry copies a file, a symlink or a whole directory, with modes and times. If lastFirst is set, it creates the
// entries of each directory in the reverse of the order in which the source lists them.
func Entry(from, to string, lastFirst bool) error {
	return copier{lastFirst: lastFirst}.entry(from, to)
}

func (c copier) entry(from, to string) error {
	c.hollow = c.hollow && !c.whole[from]
	var st unix.Stat_t
	if err := unix.Lstat(from, &st); err != nil {
		return err
	}
	var err error
	switch st.Mode & unix.S_IFMT {
	case unix.S_IFDIR:
		if err = unix.Mkdir(to, 0o755); err == nil {
			err = c.directory(from, to)
		}
	case unix.S_IFREG:
		err = c.file(from, to)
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

func (c copier) file(from, to string) error {
	if c.hollow {
		return os.WriteFile(to, nil, 0o644)
	}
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
