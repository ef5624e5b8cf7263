package hostos

import (
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// SetTimes sets both times of an open file: utimensat(2) without a path, which package unix does not wrap.
func SetTimes(fd int, to time.Time) error {
	at, err := unix.TimeToTimespec(to)
	if err != nil {
		return err
	}
	times := [2]unix.Timespec{at, at}
	if _, _, errno := unix.Syscall6(unix.SYS_UTIMENSAT, uintptr(fd), 0, uintptr(unsafe.Pointer(&times)), 0, 0, 0); errno != 0 {
		return errno
	}
	return nil
}
