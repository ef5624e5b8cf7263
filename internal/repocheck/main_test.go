package repocheck

import (
	"io/fs"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// The tests name files from the repository's root, as the docs do.
func TestMain(m *testing.M) {
	if err := os.Chdir("../.."); err != nil {
		log.Fatal(err)
	}
	m.Run()
}

// Go repeats a cached result until a file changes that the tests have opened. But it looks for a relative path in the
// package's directory, and it does not know what go list has read. So this test opens every directory by its whole path.
// Go then notes the size and time of each file.
func TestAnyChangeEndsTheCachedResult(t *testing.T) {
	root, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	skipped := append(linesOf(t, ".gitignore"), "/.git/")
	err = filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.IsDir() && slices.Contains(skipped, filepath.ToSlash(path[len(root):])+"/") {
			return fs.SkipDir
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func linesOf(t *testing.T, file string) []string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.TrimSpace(string(text)), "\n")
}
