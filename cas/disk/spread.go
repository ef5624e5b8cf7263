package disk

import (
	"os"

	"golang.org/x/sys/unix"
)

// topDirectory is FS_TOPDIR_FL, the attribute T of chattr(1).
const topDirectory = 0x20000

// Spread hints to the file system that the future subdirectories of dir are unrelated. ext4 then allocates their files
// in different parts of the disk. This speeds up ext4 without a journal, which checks every recently deleted file in a
// part before it creates a file there. Errors are ignored, because this is only a hint.
func Spread(dir string) {
	d, err := os.Open(dir)
	if err != nil {
		return
	}
	defer d.Close()
	if flags, err := unix.IoctlGetUint32(int(d.Fd()), unix.FS_IOC_GETFLAGS); err == nil && flags&topDirectory == 0 {
		_ = unix.IoctlSetPointerInt(int(d.Fd()), unix.FS_IOC_SETFLAGS, int(flags|topDirectory))
	}
}
