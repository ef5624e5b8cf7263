package machineneeds

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// WhiteoutNames begins a test that gives a temporary file a name with the prefix ".wh.". A container on
// fuse-overlayfs reserves such names.
func WhiteoutNames(tb testing.TB) {
	tb.Helper()
	dependOnMachine()
	skipUnless(tb, "the prefix .wh. in file names", os.WriteFile(filepath.Join(tb.TempDir(), ".wh.trial"), nil, 0o600))
}

// LongPaths begins a test whose temporary files have absolute paths longer than PATH_MAX. Most file systems limit
// only the path of one call, but fuse-overlayfs limits the whole path.
func LongPaths(tb testing.TB) {
	tb.Helper()
	root, err := os.OpenRoot(tb.TempDir())
	if err != nil {
		tb.Fatal(err)
	}
	defer root.Close()
	dependOnMachine()
	skipUnless(tb, "paths longer than 4,096 bytes", root.MkdirAll(strings.Repeat(strings.Repeat("d", 200)+"/", 21), 0o700))
}
