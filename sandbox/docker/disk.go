package docker

import (
	"fmt"
	"syscall"

	"gavel/internal/base/hostos"
	"gavel/sandbox/container"
)

// ImageRoom returns how many more bytes of images fit on the engine's disk. known is false if this process cannot see that disk.
func (r *Runner) ImageRoom() (bytes int64, known bool) {
	total, free, _ := hostos.Room(r.dataDir)
	return max(0, free-r.spareBytes), total > 0
}

// checkDisk returns an error that wraps syscall.ENOSPC if the Docker engine's disk is nearly full. The runner's
// self-test would not notice that otherwise, because the image that it loads is tiny.
func (r *Runner) checkDisk() error {
	if inodes := hostos.InodesOf(r.dataDir); inodes.Full() {
		return container.Unavailable(fmt.Errorf("the Docker engine has fewer than %d inodes free in %s; delete images or files there: %w", inodes.Spare(), r.dataDir, syscall.ENOSPC))
	}
	if room, known := r.ImageRoom(); room > 0 || !known {
		return nil
	}
	return container.Unavailable(fmt.Errorf("the Docker engine has less than %d MiB free in %s; delete images or files there: %w", r.spareBytes>>20, r.dataDir, syscall.ENOSPC))
}
