package rootfs

import (
	"archive/tar"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// attributes is the metadata of a tar entry that is applied to the unpacked file.
type attributes struct {
	uid, gid int // ids in the image
	mode     uint32
	mtime    unix.Timespec
	xattrs   map[string]string
}

// implied contains the attributes for a directory that has no entry of its own in the layer.
var implied = attributes{mode: 0o755}

const (
	paxAttribute = "SCHILY.xattr."
	capability   = "security.capability"
)

func attributesOf(h *tar.Header) (attributes, error) {
	if h.Uid < 0 || h.Uid > maxID || h.Gid < 0 || h.Gid > maxID {
		return attributes{}, refuseEntry(h.Name, "belongs to user %d and group %d, but a sandbox supports only ids 0 to %d", h.Uid, h.Gid, maxID)
	}
	a := attributes{
		uid: h.Uid, gid: h.Gid, mode: uint32(h.Mode & 0o7777),
		mtime: unix.Timespec{Sec: h.ModTime.Unix(), Nsec: int64(h.ModTime.Nanosecond())},
	}
	for record, value := range h.PAXRecords {
		name, ok := strings.CutPrefix(record, paxAttribute)
		if !ok || !KeepsAttribute(name) {
			continue
		}
		if a.xattrs == nil {
			a.xattrs = map[string]string{}
		}
		a.xattrs[name] = value
	}
	return a, nil
}

// KeepsAttribute returns whether an extended attribute is a part of images. Other
// attributes belong to the machine on which the image was made, or would affect file
// systems of this machine.
func KeepsAttribute(name string) bool {
	return name == capability || strings.HasPrefix(name, "user.") && !strings.HasPrefix(name, "user.overlay.")
}

// setFile sets the attributes of an open regular file. The order matters: a change of owner
// removes the set-user bit and capabilities, and without write permission the owner cannot
// set attributes.
func (u *unpacker) setFile(fd int, a attributes) error {
	mode := a.mode
	if u.owns {
		if err := unix.Fchown(fd, a.uid+u.shift, a.gid+u.shift); err != nil {
			return u.ownerError(a, err)
		}
	}
	if u.oneUser {
		mode |= oneUserFileMode
	}
	if err := u.setXattrs(procPath(fd), a.xattrs); err != nil {
		return err
	}
	if err := unix.Fchmod(fd, mode); err != nil {
		return fmt.Errorf("setting the mode: %w", err)
	}
	return setTime(procPath(fd), a.mtime)
}

// setDirectory sets the attributes of an open directory. If the directory existed before,
// it removes earlier attributes. The time is set later, when the tree is complete.
func (u *unpacker) setDirectory(fd int, a attributes, ino uint64, existed bool) error {
	at, mode := procPath(fd), a.mode
	if u.owns {
		if err := unix.Fchownat(fd, "", a.uid+u.shift, a.gid+u.shift, unix.AT_EMPTY_PATH); err != nil {
			return u.ownerError(a, err)
		}
	}
	if u.oneUser {
		mode |= oneUserDirMode
	}
	if err := unix.Chmod(at, mode); err != nil {
		return fmt.Errorf("setting the mode: %w", err)
	}
	if existed {
		if err := clearXattrs(at); err != nil {
			return err
		}
	}
	if err := u.setXattrs(at, a.xattrs); err != nil {
		return err
	}
	facts := u.dirs[ino]
	facts.mtime = a.mtime
	u.dirs[ino] = facts
	return nil
}

// setSymlink sets the owner and time of a symlink. It has no other attributes.
func (u *unpacker) setSymlink(dir int, base string, a attributes) error {
	if u.owns {
		if err := unix.Fchownat(dir, base, a.uid+u.shift, a.gid+u.shift, unix.AT_SYMLINK_NOFOLLOW); err != nil {
			return u.ownerError(a, err)
		}
	}
	if err := unix.UtimesNanoAt(dir, base, []unix.Timespec{a.mtime, a.mtime}, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return fmt.Errorf("setting the modification time: %w", err)
	}
	return nil
}

// ownerError returns the error if a file's owner could not be set. The machine is at fault,
// and not the image: this process may be root in a user namespace that lacks the image's
// users.
func (u *unpacker) ownerError(a attributes, err error) error {
	if errors.Is(err, unix.EINVAL) {
		return fmt.Errorf("setting the owner: this process runs as root in a user namespace without user %d or group %d; start the process as an ordinary user, or add the users and groups %d to %d to the namespace",
			a.uid+u.shift, a.gid+u.shift, u.shift, u.shift+maxID)
	}
	return fmt.Errorf("setting the owner: %w", err)
}

// procPath returns a path to the file that fd has open. It also works if fd was opened with
// O_PATH.
func procPath(fd int) string { return "/proc/self/fd/" + strconv.Itoa(fd) }

func setTime(at string, t unix.Timespec) error {
	if err := unix.UtimesNanoAt(unix.AT_FDCWD, at, []unix.Timespec{t, t}, 0); err != nil {
		return fmt.Errorf("setting the modification time: %w", err)
	}
	return nil
}

func (u *unpacker) setXattrs(at string, xattrs map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(xattrs)) {
		if name == capability && u.oneUser {
			continue // only root may set it
		}
		err := unix.Setxattr(at, name, []byte(xattrs[name]), 0)
		if errors.Is(err, unix.ENOTSUP) {
			return fmt.Errorf("setting attribute %s: this file system cannot store extended attributes; put the images on ext4, xfs or btrfs: %w", name, err)
		}
		if err != nil {
			return fmt.Errorf("setting attribute %s: %w", name, err)
		}
	}
	return nil
}

// clearXattrs removes the attributes that came from an image.
func clearXattrs(at string) error {
	names, err := listXattrs(at)
	if err != nil {
		return err
	}
	for _, name := range names {
		if !KeepsAttribute(name) {
			continue
		}
		if err := unix.Removexattr(at, name); err != nil && !errors.Is(err, unix.ENODATA) {
			return fmt.Errorf("removing attribute %s: %w", name, err)
		}
	}
	return nil
}

// listXattrs lists the attributes of the file at a path, and follows symlinks.
func listXattrs(at string) ([]string, error) {
	buf := make([]byte, 64<<10) // the kernel's XATTR_LIST_MAX
	n, err := unix.Listxattr(at, buf)
	if errors.Is(err, unix.ENOTSUP) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("listing attributes: %w", err)
	}
	return strings.FieldsFunc(string(buf[:n]), func(r rune) bool { return r == 0 }), nil
}
