package rootfs

import (
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// hide applies a whiteout or opaque marker in the directory dir. It removes the affected files of lower layers, and
// keeps those of the current layer.
func (u *unpacker) hide(name string, dir []string, what hiding, hidden string) error {
	if !u.lower {
		return nil
	}
	made, err := u.uncover(name, dir, false)
	if err != nil {
		return err
	}
	if made {
		at, err := u.makeParent(name, dir)
		if err == nil {
			at.close() // the directory is new, so it has nothing of lower layers
		}
		return err
	}
	at, err := u.openPlace(dir, insideRoot)
	if errors.Is(err, unix.ENOENT) {
		return nil
	}
	if err != nil {
		return entryError(name, "opening the directory of the whiteout", err)
	}
	defer at.close()
	if what == hidesContent {
		_, err = u.hideContent(at)
	} else {
		_, err = u.hideName(at, hidden)
	}
	if err != nil {
		return fmt.Errorf("whiteout %q: removing the files that it hides: %w", name, err)
	}
	return nil
}

// hideName removes what lower layers of the image have put at the name `base` in the directory p. Whatever the current
// layer has put there is kept. The result `stays` is true if the name still exists afterwards.
func (u *unpacker) hideName(p openedDir, base string) (stays bool, err error) {
	key := entryKey{p.ino, base}
	fd, err := unix.Openat(p.fd, base, unix.O_PATH|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	switch {
	case errors.Is(err, unix.ENOENT):
		return false, nil
	case errors.Is(err, unix.ENOTDIR) || errors.Is(err, unix.ELOOP): // it is a file or a symlink
		if u.made[key] {
			return true, nil
		}
		return false, unix.Unlinkat(p.fd, base, 0)
	case err != nil:
		return false, err
	}
	defer unix.Close(fd)
	ino, err := inode(fd)
	if err != nil {
		return false, err
	}
	stays, err = u.hideContent(openedDir{fd, ino})
	switch {
	case err != nil || u.made[key]:
		return true, err
	case !stays:
		return false, unix.Unlinkat(p.fd, base, unix.AT_REMOVEDIR)
	}
	// The directory now exists only because the current layer has made something in it.
	u.made[key] = true
	return true, u.setDirectory(fd, implied, ino, true)
}

// hideContent removes everything in the directory p that comes from lower layers of the image. The result `stays` is
// true if p is not empty afterwards. Each directory is cleared only once per layer, because removed files of lower
// layers cannot come back.
func (u *unpacker) hideContent(p openedDir) (stays bool, err error) {
	if u.cleared[p.ino] {
		names, err := namesIn(p.fd, 1)
		return len(names) > 0, err
	}
	names, err := namesIn(p.fd, -1)
	if err != nil {
		return false, err
	}
	for _, name := range names {
		one, err := u.hideName(p, name)
		if err != nil {
			return false, err
		}
		stays = stays || one
	}
	u.cleared[p.ino] = true
	return stays, nil
}

// namesIn lists up to `maximum` names in an open directory, or all names if most is -1. fd may have been opened with
// O_PATH.
func namesIn(fd, maximum int) ([]string, error) {
	readable, err := unix.Openat(fd, ".", unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	dir := os.NewFile(uintptr(readable), "directory of an image")
	defer dir.Close()
	names, err := dir.Readdirnames(maximum)
	if err == io.EOF { // Readdirnames returns this for an empty directory if most is positive
		err = nil
	}
	return names, err
}

// finish sets the times of all directories. It comes last, because adding files changes the
// times.
func (u *unpacker) finish() error { return u.finishDirectory(u.root) }

func (u *unpacker) finishDirectory(fd int) error {
	names, err := namesIn(fd, -1)
	if err != nil {
		return err
	}
	for _, name := range names {
		child, err := unix.Openat(fd, name, unix.O_PATH|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
		if errors.Is(err, unix.ENOTDIR) || errors.Is(err, unix.ELOOP) {
			continue
		}
		if err != nil {
			return err
		}
		err = u.finishDirectory(child)
		unix.Close(child)
		if err != nil {
			return err
		}
	}
	ino, err := inode(fd)
	if err != nil {
		return err
	}
	return setTime(procPath(fd), u.dirs[ino].mtime)
}
