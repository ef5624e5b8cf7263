//go:build unix

package placeoutputs

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"gavel/internal/testkit/files"
)

// inProject changes to a new directory with these files, and sets the umask for the test.
func inProject(t *testing.T, umask int, content map[string]string) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Chdir(t.TempDir())
	before := syscall.Umask(umask)
	t.Cleanup(func() { syscall.Umask(before) })
	must(t, os.Chmod(".", 0o755))
	files.Write(t, ".", content)
}

func wantMode(t *testing.T, p string, want fs.FileMode) {
	t.Helper()
	info, err := os.Lstat(p)
	must(t, err)
	if got := info.Mode().Perm(); got != want {
		t.Errorf("%s has mode %o, want %o", p, got, want)
	}
}

// A rewritten file of mode 0600 once became 0644.
func TestAReplacedFileKeepsItsMode(t *testing.T) {
	for _, c := range []struct {
		old        fs.FileMode
		executable bool
		want       fs.FileMode
	}{
		{0o600, false, 0o600}, {0o444, false, 0o444}, {0o664, false, 0o664}, {0o750, false, 0o640},
		{0o700, true, 0o700}, {0o555, true, 0o555}, {0o640, true, 0o740},
	} {
		for _, umask := range []fs.FileMode{0, 0o022, 0o077} {
			inProject(t, int(umask), map[string]string{"file": "mine"})
			must(t, os.Chmod("file", c.old))
			made := results(t, map[string]string{"file": "1", "new": "1"})
			made[0].Executable = c.executable
			left, err := NewDownloadTarget(".", []string{"file", "new"}).Add(made)
			must(t, err)
			wantText(t, ".", "file", "1")
			wantMode(t, "file", c.want)
			wantMode(t, "new", 0o666&^umask)
			wantMode(t, left.Copies.Dir, 0o700)
			wantMode(t, filepath.Join(left.Copies.Dir, "file"), c.old&^umask)
		}
	}
}

func TestAFileThatReplacesALinkGetsTheModeOfItsTarget(t *testing.T) {
	inProject(t, 0o022, map[string]string{"secret": "mine"})
	must(t, os.Chmod("secret", 0o600))
	must(t, os.Symlink("secret", "link"))
	must(t, placeNow(".", []string{"link"}, results(t, map[string]string{"link": "MINE"})))
	wantMode(t, "link", 0o600)
	wantText(t, ".", "secret", "mine")
}

func TestADirectoryKeepsItsModeWhenAllItsFilesAreStale(t *testing.T) {
	inProject(t, 0o022, nil)
	must(t, os.Mkdir("d", 0o700))
	for _, made := range []map[string]string{{"d/a": "1"}, {"d/b": "1"}, {}, {"d/c": "1"}} {
		_, err := NewTarget(".", Declared{Reports: []string{"d"}}).Place(Result{Reports: results(t, made)})
		must(t, err)
		wantMode(t, "d", 0o700)
	}
}

func TestAPipeIsNotReplaced(t *testing.T) {
	inProject(t, 0o022, nil)
	must(t, syscall.Mkfifo("pipe", 0o600))
	if err := placeNow(".", []string{"pipe"}, results(t, map[string]string{"pipe": "1"})); err == nil {
		t.Error("the pipe was replaced")
	}
}
