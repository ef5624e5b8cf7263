package load

import (
	"math"
	"os"
	"path/filepath"
	"testing"
)

// A worker in a container, or in a service with MemoryMax=, has less memory than its machine.
func TestGroupsBoundTheMemory(t *testing.T) {
	root := t.TempDir()
	for name, text := range map[string]string{
		"memory.max": "max\n", "memory.current": "1\n",
		"a/memory.max": "1000\n", "a/memory.current": "700\n", "a/memory.stat": "anon 5\ninactive_file 100\n",
		"a/b/memory.max": "900\n", "a/b/memory.current": "100\n",
		"memory/c/memory.limit_in_bytes": "500\n", "memory/c/memory.usage_in_bytes": "600\n", "memory/c/memory.stat": "total_inactive_file 150\n",
	} {
		file := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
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
