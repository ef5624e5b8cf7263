package load

import (
	"math"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
)

// version names the memory files of one version of control groups.
type version struct{ limit, used, cache string }

var (
	version1 = version{"memory.limit_in_bytes", "memory.usage_in_bytes", "total_inactive_file"}
	version2 = version{"memory.max", "memory.current", "inactive_file"}
)

// cgroupMemoryLeft returns how much more memory a process's cgroup and all its parents allow. groups is the content of
// /proc/PID/cgroup. In a container, the path in that file may not exist below root.
func cgroupMemoryLeft(root, groups string) int64 {
	left := int64(math.MaxInt64)
	for line := range strings.Lines(groups) {
		f := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(f) != 3 {
			continue
		}
		v, at := version2, root
		if f[1] != "" {
			if !strings.Contains(","+f[1]+",", ",memory,") {
				continue
			}
			v, at = version1, filepath.Join(root, "memory")
		}
		for dir := path.Clean("/" + f[2]); ; dir = path.Dir(dir) {
			left = min(left, v.left(filepath.Join(at, dir)))
			if dir == "/" {
				break
			}
		}
	}
	return left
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
