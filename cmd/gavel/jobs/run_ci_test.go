package jobs

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/internal/display"
	"gavel/internal/project/jobrun"
	"gavel/internal/project/upload"
	"gavel/internal/testkit/files"
)

// gavel init declares a directory for CMake, Meson and Python, and its files got no proof.
func TestFilesInDirectoriesGetProofs(t *testing.T) {
	content := map[string]string{"app": "1", "dist/a.whl": "2", "dist/deep/b": "3", "dist/empty": ""}
	if proved, left := provedFiles(results(content), []string{"app", "dist"}); len(proved) != 3 || left != 0 {
		t.Errorf("proved are %v, and %d are left", proved, left)
	}
	for i := range maxProofsInDirs {
		content[fmt.Sprint("dist/", i)] = "x"
	}
	if proved, left := provedFiles(results(content), []string{"app", "dist"}); len(proved) != 1 || left != maxProofsInDirs+2 {
		t.Errorf("of many files %d are proved, and %d are left", len(proved), left)
	}
}

func TestATreeThatIsNotTheCommitIsNamed(t *testing.T) {
	dir := t.TempDir()
	read := func() edits {
		return readEdits(t.Context(), filepath.Join(dir, "gavel.toml"), []*jobrun.Task{{Order: &client.Order{Dir: dir, Products: []string{"out"}}}})
	}
	differs := func() string {
		return read().unlikeCommit()
	}
	if got := differs(); !strings.Contains(got, "no git repository") {
		t.Errorf("without git: %q", got)
	}
	files.Write(t, dir, map[string]string{"main.c": "1"})
	for _, line := range []string{"init -q", "add .", "-c user.name=a -c user.email=a@example.org commit -qm one"} {
		if out, err := exec.Command("git", append([]string{"-C", dir}, strings.Fields(line)...)...).CombinedOutput(); err != nil {
			t.Fatalf("git %s: %v: %s", line, err, out)
		}
	}
	files.Write(t, dir, map[string]string{"out/app": "1", "app.proof": "1"})
	if got := differs(); got != "" || read().mark() != "" {
		t.Errorf("with results only: %q", got)
	}
	files.Write(t, dir, map[string]string{"main.c": "2", "new.c": "1"})
	if got := differs(); !strings.HasSuffix(got, ": main.c, new.c") || read().mark() != display.UncommittedEdits {
		t.Errorf("after an edit: %q", got)
	}
	files.Write(t, dir, map[string]string{".git/index": "damaged"})
	if e := read(); e.mark() != display.UnknownEdits || e.unlikeCommit() == "" {
		t.Errorf("if git fails, the edits are %+v", e)
	}
}

// results returns the outputs of a job that has made these files.
func results(content map[string]string) (all []upload.Made) {
	for p, text := range content {
		all = append(all, upload.Made{Entry: tree.Entry{Path: p, Type: tree.File, Digest: cas.Of([]byte(text))}})
	}
	return all
}
