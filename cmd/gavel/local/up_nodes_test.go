package local

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"gavel/api/client/farmdir"
	"gavel/internal/testkit/files"
)

// A second gavel run failed in a project with ./farm, because git found the clone in a worker's cache.
func TestGitIgnoresTheFarmsDirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	files.Write(t, ".", map[string]string{"farm/keys/admin.pem": "key", "own/.gitignore": "keys\n", "own/farm.json": "{}"})
	for _, dir := range []farmdir.Dir{"farm", "own"} {
		f := &upFarm{supervisor: supervisor{dir: dir}}
		if err := f.hideFromGit(); err != nil {
			t.Fatal(err)
		}
	}
	if out, err := exec.Command("git", "init", "-q").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if out, err := exec.Command("git", "status", "--porcelain").Output(); err != nil || string(out) != "?? own/\n" {
		t.Errorf("git status gives %q, %v, want only the directory with its own .gitignore", out, err)
	}
	if kept, err := os.ReadFile(filepath.Join("own", ".gitignore")); err != nil || string(kept) != "keys\n" {
		t.Errorf("the user's .gitignore has %q, %v", kept, err)
	}
}
