package machineload

import (
	"fmt"
	"iter"
	"math"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// version names the memory files of one version of control groups.
type version struct{ limit, used, cache string }

var (
	version1 = version{"memory.limit_in_bytes", "memory.usage_in_bytes", "total_inactive_file"}
	version2 = version{"memory.max", "memory.current", "inactive_file"}
)

// cgroupDirs yields the directories of a process's cgroup and of all its parents for a controller, and whether each is
// of version 1. groups is the content of /proc/PID/cgroup. In a container, the path in that file may not exist below root.
func cgroupDirs(root, groups, controller string) iter.Seq2[string, bool] {
	return func(yield func(string, bool) bool) {
		for line := range strings.Lines(groups) {
			f := strings.SplitN(strings.TrimSpace(line), ":", 3)
			if len(f) != 3 {
				continue
			}
			at, first := root, f[1] != ""
			if first {
				if !slices.Contains(strings.Split(f[1], ","), controller) {
					continue
				}
				at = filepath.Join(root, controller)
			}
			for dir := path.Clean("/" + f[2]); ; dir = path.Dir(dir) {
				if !yield(filepath.Join(at, dir), first) {
					return
				}
				if dir == "/" {
					break
				}
			}
		}
	}
}

func versionOf(first bool) version {
	if first {
		return version1
	}
	return version2
}

// cgroupMemoryLeft returns how much more memory a process's cgroup and all its parents allow.
func cgroupMemoryLeft(root, groups string) int64 {
	left := int64(math.MaxInt64)
	for dir, first := range cgroupDirs(root, groups, "memory") {
		left = min(left, versionOf(first).left(dir))
	}
	return left
}

// cgroupMemory returns the lowest memory limit of a process's cgroup and its parents.
func cgroupMemory(root, groups string) int64 {
	least := int64(math.MaxInt64)
	for dir, first := range cgroupDirs(root, groups, "memory") {
		if limit, limited := number(filepath.Join(dir, versionOf(first).limit)); limited {
			least = min(least, limit)
		}
	}
	return least
}

// cgroupCPUMillis returns the lowest quota of a process's cgroup and its parents, in thousandths of a processor.
func cgroupCPUMillis(root, groups string) int64 {
	least := int64(math.MaxInt64)
	for dir, first := range cgroupDirs(root, groups, "cpu") {
		var quota, period int64
		if first {
			quota, _ = number(filepath.Join(dir, "cpu.cfs_quota_us")) // −1 means no limit
			period, _ = number(filepath.Join(dir, "cpu.cfs_period_us"))
		} else if text, err := os.ReadFile(filepath.Join(dir, "cpu.max")); err == nil {
			_, _ = fmt.Sscan(string(text), &quota, &period) // "max" means no limit, and leaves both 0
		}
		if quota > 0 && period > 0 {
			least = min(least, max(1, quota*1000/period))
		}
	}
	return least
}

// left returns how much more memory a group may use. Unused cached files do not count as
// used, because the kernel drops them when memory is needed.
func (v version) left(dir string) int64 {
	limit, limited := number(filepath.Join(dir, v.limit))
	used, known := number(filepath.Join(dir, v.used))
	if !limited || !known {
		return math.MaxInt64
	}
	stat, err := os.ReadFile(filepath.Join(dir, "memory.stat"))
	if err == nil {
		for line := range strings.Lines(string(stat)) {
			if value, ok := strings.CutPrefix(line, v.cache+" "); ok {
				cache, _ := strconv.ParseInt(strings.TrimSpace(value), 10, 64) // 0 if it is no number
				used -= cache
			}
		}
	}
	return max(0, limit-max(0, used))
}

// number reads a file that contains one number. It returns false for "max", which means no
// limit.
func number(file string) (int64, bool) {
	text, err := os.ReadFile(file)
	if err != nil {
		return 0, false
	}
	n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
	return n, err == nil
}
