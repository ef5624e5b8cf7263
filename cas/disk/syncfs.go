package disk

import (
	"fmt"
	"math"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// flushing are the file systems whose syncfs(2) also empties the disk's own cache, by statfs(2).
// Others, such as FUSE, may only pass the data on.
var flushing = []int64{unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC}

// wholeDisk syncs by syncfs(2). Since Linux 5.8, that reports the errors of all that was written since
// the directory was opened.
type wholeDisk struct{ *os.File }

func (w wholeDisk) Sync() error {
	if err := unix.Syncfs(int(w.Fd())); err != nil {
		return &os.PathError{Op: "syncfs", Path: w.Name(), Err: err}
	}
	return nil
}

// syncsWhole reports whether the file system of a directory can be synced at once.
func syncsWhole(dir string) (bool, error) {
	var on unix.Statfs_t
	if err := unix.Statfs(dir, &on); err != nil {
		return false, &os.PathError{Op: "statfs", Path: dir, Err: err}
	}
	return slices.Contains(flushing, int64(on.Type)) && reportsErrors(), nil
}

func openWhole(dir string) (whole, error) {
	if can, err := syncsWhole(dir); !can {
		return nil, err
	}
	d, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	return wholeDisk{d}, nil
}

func reportsErrors() bool {
	var u unix.Utsname
	var major, minor int
	if err := unix.Uname(&u); err != nil {
		return false
	}
	_, err := fmt.Sscanf(unix.ByteSliceToString(u.Release[:]), "%d.%d", &major, &minor)
	return err == nil && (major > 5 || major == 5 && minor >= 8)
}

// waiting reads from /proc/meminfo how many bytes are to be written. If it cannot tell, that is many.
func waiting() int64 {
	about, err := os.ReadFile("/proc/meminfo")
	if err != nil {
		return math.MaxInt64
	}
	var sum int64
	for _, name := range []string{"\nDirty:", "\nWriteback:"} {
		var kilobytes int64
		_, after, _ := strings.Cut(string(about), name)
		if _, err := fmt.Sscan(after, &kilobytes); err != nil {
			return math.MaxInt64
		}
		sum += kilobytes << 10
	}
	return sum
}
