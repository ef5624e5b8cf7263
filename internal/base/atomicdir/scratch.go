package atomicdir

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"strings"
)

// scratchMark is in the name of each scratch directory of this process, and of no other.
var scratchMark = "-" + rand.Text()[:10] + "-"

// Scratch makes a temporary directory whose name begins with prefix. The caller must remove it.
func Scratch(prefix string) (string, error) { return os.MkdirTemp("", prefix+scratchMark) }

// RemoveScratch removes all directories that Scratch has made in this process. It is for a process that ends while
// their owners still run.
func RemoveScratch() {
	entries, _ := os.ReadDir(os.TempDir()) // the process ends anyway
	for _, e := range entries {
		if strings.Contains(e.Name(), scratchMark) {
			_ = os.RemoveAll(filepath.Join(os.TempDir(), e.Name()))
		}
	}
}
