package rootfs

import (
	"errors"

	"golang.org/x/sys/unix"
)

// uncover makes sure that the path in elements can be a directory in the current layer. If a lower layer has a symlink
// on the path, uncover replaces it with a new directory. It does the same for a file if files is true. This matches
// engines, which overlay separately unpacked layers. Symlinks in the current layer are followed.
//
// changed reports whether something was replaced. The directories up to that point then exist, and the caller creates
// the rest.
func (u *unpacker) uncover(name string, elements []string, files bool) (changed bool, err error) {
	if !u.lower {
		return false, nil
	}
	if p, err := u.openPlace(elements, asNamed); err == nil { // this is the usual case
		p.close()
		return false, nil
	}
	at, err := u.openPlace(nil, asNamed)
	if err != nil {
		return false, entryError(name, "opening the root", err)
	}
	defer func() { at.close() }()
	for i, base := range elements {
		var st unix.Stat_t
		err := unix.Fstatat(at.fd, base, &st, unix.AT_SYMLINK_NOFOLLOW)
		if errors.Is(err, unix.ENOENT) {
			return changed, nil
		}
		if err != nil {
			return changed, entryError(name, "looking at the directory", err)
		}
		kind := st.Mode & unix.S_IFMT
		var next openedDir
		switch {
		case kind == unix.S_IFDIR:
			next, err = u.directoryIn(at, base)
		case u.made[entryKey{at.ino, base}], kind != unix.S_IFLNK && !files:
			if next, err = u.openPlace(elements[:i+1], insideRoot); err != nil {
				return changed, nil // the caller opens the whole path and reports the error
			}
		default:
			if next, err = u.replace(name, at, base); err == nil {
				changed = true
			}
		}
		if err != nil {
			return changed, entryError(name, "making the directory", err)
		}
		at.close()
		at = next
	}
	return changed, nil
}

// replace removes what lower layers have put at the name `base` in the directory `at`, and creates a directory there.
// name is the tar entry's name, for errors.
func (u *unpacker) replace(name string, at openedDir, base string) (openedDir, error) {
	if err := u.countEntry(name); err != nil {
		return openedDir{}, err
	}
	if err := u.clear(name, at, base); err != nil {
		return openedDir{}, err
	}
	return u.makeDirectory(at, base, implied)
}

// directoryIn opens a directory in p.
func (u *unpacker) directoryIn(p openedDir, base string) (openedDir, error) {
	fd, err := unix.Openat(p.fd, base, unix.O_PATH|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return openedDir{}, err
	}
	ino, err := inode(fd)
	if err != nil {
		unix.Close(fd)
		return openedDir{}, err
	}
	return openedDir{fd, ino}, nil
}
