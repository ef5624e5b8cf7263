package disk

import (
	"os"

	"golang.org/x/sys/unix"
)

// topDirectory is FS_TOPDIR_FL, the attribute T of chattr(1).
const topDirectory = 0x20000

// Spread tells the file system that the directories which will be made in dir have nothing to do with
// each other. ext4 then puts their files into different parts of the disk. Without its own journal, ext4
// looks at every file that was deleted lately in that part before it creates one. It is only a hint,
// so errors do not matter.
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
