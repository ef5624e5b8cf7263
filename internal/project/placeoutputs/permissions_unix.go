//go:build unix

package placeoutputs

import (
	"io/fs"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// inheritOwner gives f the owner and group of the old file, as far as this user may. It reports whether f has the group.
func inheritOwner(f *os.File, old fs.FileInfo) bool {
	ids := old.Sys().(*syscall.Stat_t)
	_ = f.Chown(int(ids.Uid), -1) // only root may give a file away
	return f.Chown(-1, int(ids.Gid)) == nil
}

// aclAttribute is the extended attribute in which Linux stores a file's access control list. The mode of such a file shows
// the most that any entry allows as the rights of its group. So the mode alone would give the group more access.
const aclAttribute = "system.posix_acl_access"

// readACL returns the access control list of a file, or nil if it has none.
func readACL(path string) []byte {
	if _, err := unix.Getxattr(path, aclAttribute, nil); err != nil {
		return nil
	}
	acl := make([]byte, 64<<10) // Linux's limit for an attribute
	size, err := unix.Getxattr(path, aclAttribute, acl)
	if err != nil {
		return nil
	}
	return acl[:size]
}

// setACL gives f an access control list, and reports whether it has succeeded. If acl is nil, setACL removes the list
// that f got from its directory.
func setACL(f *os.File, acl []byte) bool {
	if acl != nil {
		return unix.Fsetxattr(int(f.Fd()), aclAttribute, acl, 0) == nil
	}
	return readACL(f.Name()) == nil || unix.Fremovexattr(int(f.Fd()), aclAttribute) == nil
}
