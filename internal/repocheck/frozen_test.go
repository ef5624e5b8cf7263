package repocheck

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// frozenList has the digests of the files that record a release, as sha256sum prints them. No test writes it.
const frozenList = "testdata/released/frozen.sha256"

// A test's -update or a script can write these files again. The result would then pass, although a release's promise is broken.
func TestWhatRecordsAReleaseNeverChanges(t *testing.T) {
	frozen := map[string]bool{}
	for _, line := range linesOf(t, frozenList) {
		if line == "" {
			continue
		}
		want, path, _ := strings.Cut(line, "  ")
		frozen[path] = true
		raw, err := os.ReadFile(path)
		if got := fmt.Sprintf("%x", sha256.Sum256(raw)); err != nil || got != want {
			t.Errorf("%s records a release, and has changed (%v): restore it with git", path, err)
		}
	}
	for _, pattern := range []string{"*.txt", "*.tar.xz", "folders/*.tar.xz"} {
		paths, err := filepath.Glob("testdata/released/" + pattern)
		if err != nil || len(paths) == 0 {
			t.Fatalf("testdata/released has no %s (%v)", pattern, err)
		}
		for _, path := range paths {
			if !frozen[filepath.ToSlash(path)] && !strings.HasPrefix(filepath.Base(path), "format-") {
				t.Errorf("%s lacks this file: sha256sum %s >>%[1]s", frozenList, path)
			}
		}
	}
}
