package machineload

import (
	"math"
	"os"
	"path/filepath"
	"testing"
)

// groupFiles writes the files of control groups, and returns their root.
func groupFiles(t *testing.T, files map[string]string) string {
	root := t.TempDir()
	for name, text := range files {
		file := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

// A worker in a container of 600 MiB offered the memory of its host, and a build of 8 GiB was killed nine times.
func TestTheLowestLimitOfAGroupAndItsParentsCounts(t *testing.T) {
	root := groupFiles(t, map[string]string{
		"pod/memory.max": "1000\n", "pod/cpu.max": "150000 100000\n", "pod/worker/memory.max": "max\n", "pod/worker/cpu.max": "max 100000\n",
		"memory/memory.limit_in_bytes": "500\n", "cpu/cpu.cfs_quota_us": "25000\n", "cpu/cpu.cfs_period_us": "50000\n",
		"cpu/free/cpu.cfs_quota_us": "-1\n", "cpu/free/cpu.cfs_period_us": "100000\n",
	})
	for groups, want := range map[string][2]int64{
		"0::/pod/worker\n": {1500, 1000},
		"0::/\n":           {math.MaxInt64, math.MaxInt64},
		"4:memory:/docker/hidden\n2:cpu,cpuacct:/free\n": {500, 500},
		"3:cpuset:/free\n": {math.MaxInt64, math.MaxInt64},
	} {
		if got := [2]int64{cgroupCPUMillis(root, groups), cgroupMemory(root, groups)}; got != want {
			t.Errorf("%q allows %v, want %v", groups, got, want)
		}
	}
}

// A worker in a container, or in a service with MemoryMax=, has less memory than its machine.
func TestGroupsBoundTheMemory(t *testing.T) {
	root := groupFiles(t, map[string]string{
		"memory.max": "max\n", "memory.current": "1\n",
		"a/memory.max": "1000\n", "a/memory.current": "700\n", "a/memory.stat": "anon 5\ninactive_file 100\n",
		"a/b/memory.max": "900\n", "a/b/memory.current": "100\n",
		"memory/c/memory.limit_in_bytes": "500\n", "memory/c/memory.usage_in_bytes": "600\n", "memory/c/memory.stat": "total_inactive_file 150\n",
	})
	for groups, want := range map[string]int64{
		"0::/a/b\n":                              400,
		"0::/\n":                                 math.MaxInt64,
		"4:memory:/c\n2:cpu,cpuacct:/a\n":        50,
		"4:memory:/c\n0::/a\n":                   50,
		"1:name=systemd:/a\nnonsense\n":          math.MaxInt64,
		"0::/not/shown/here\n":                   math.MaxInt64,
		"5:hugetlb,memory:/../../etc\n0::/a/b\n": 400,
	} {
		if got := cgroupMemoryLeft(root, groups); got != want {
			t.Errorf("%q leaves %d, want %d", groups, got, want)
		}
	}
}
