//go:build unix

package placing

import (
	"io/fs"
	"os"
	"syscall"
)

// inheritOwner gives f the owner and group of the old file, as far as this user may. It reports whether f has the group.
func inheritOwner(f *os.File, old fs.FileInfo) bool {
	ids := old.Sys().(*syscall.Stat_t)
	_ = f.Chown(int(ids.Uid), -1) // only root may give a file away
	return f.Chown(-1, int(ids.Gid)) == nil
}
