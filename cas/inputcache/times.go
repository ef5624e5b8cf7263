package inputcache

import (
	"time"

	"golang.org/x/sys/unix"

	"gavel/internal/base/hostos"
)

// lutimes sets the access and modification times of path, without following a symlink. The argument `seconds` counts
// from 1970.
func lutimes(path string, seconds int64) error {
	at := unix.Timespec{Sec: seconds}
	return unix.UtimesNanoAt(unix.AT_FDCWD, path, []unix.Timespec{at, at}, unix.AT_SYMLINK_NOFOLLOW)
}

// futimes sets the access and modification times of an open file. The argument `seconds` counts from 1970.
func futimes(fd int, seconds int64) error { return hostos.SetTimes(fd, time.Unix(seconds, 0)) }
