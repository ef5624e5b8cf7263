//go:build linux || darwin

package hostos

import (
	"os"
	"syscall"
)

// Room returns the size of the file system that has dir, and how much of it this process may still fill, in bytes.
// Both are 0 if the file system does not tell.
func Room(dir string) (total, free int64, err error) {
	var s syscall.Statfs_t
	if err := syscall.Statfs(dir, &s); err != nil {
		return 0, 0, err
	}
	if os.Geteuid() == 0 {
		s.Bavail = s.Bfree
	}
	return int64(s.Blocks) * int64(s.Bsize), int64(s.Bavail) * int64(s.Bsize), nil
}
