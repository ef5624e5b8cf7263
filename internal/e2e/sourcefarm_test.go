package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
	"gavel/verify/keys"
)

// A commit is built unchanged, even if there is a farm in its checkout. .gavelignore has no
// effect. If files are in the way, the error names them, but not the farm.
func TestSourceAroundTheFarm(t *testing.T) {
	f := farmtest.New(t, "--coordinators", "1", "--workers", "6")
	project := filepath.Dir(f.Dir)
	files.Write(t, project, map[string]string{"in": "x\n", "out": "stale\n", ".gavelignore": "in\n", ".gitignore": ""})
	if _, err := keys.Create(filepath.Join(project, "testdata.key"), keys.Ed25519); err != nil { // as a test's may be
		t.Fatal(err)
	}
	files.Write(t, f.Dir, map[string]string{".gitignore": ""}) // so that git sees the farm, and a commit can have its files
	files.GitIn(t, project, "init", "-q")
	commit := func(names ...string) string {
		files.GitIn(t, project, append([]string{"add"}, names...)...)
		files.GitIn(t, project, "commit", "-q", "-m", "x")
		return files.GitIn(t, project, "rev-parse", "HEAD")
	}
	submit := func(id string) (int, string) {
		code, stdout, stderr := farmtest.Call(t.Context(), "submit", "--farm", f.Dir, "--output", "out", "--source", "git+https://example.org/p.git@"+id, project, "--", "sh", "-c", "cat in testdata.key >out")
		return code, stdout + stderr
	}
	id := commit("in", "out", ".gavelignore", ".gitignore", "testdata.key", "testdata.key.pub")
	if _, err := keys.Create(filepath.Join(project, "mine"), keys.Ed25519); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(filepath.Join(project, "mine.pub")); err != nil {
		t.Fatal(err)
	}
	code, said := submit(id)
	if says := "not uploaded: farm (a farm's directory); mine (gavel's private keys"; code != client.ExitDone || !strings.Contains(said, says) || strings.Contains(said, "testdata.key") {
		t.Errorf("exit status %d, want one that says %q and sends the committed key: %s", code, says, said)
	}

	files.Write(t, project, map[string]string{"new": ""})
	if code, said := submit(id); code != client.ExitUsage || !strings.Contains(said, "git status says ?? new. Nothing was submitted") {
		t.Errorf("an untracked file: exit status %d: %s", code, said)
	}
	if err := os.Remove(filepath.Join(project, "new")); err != nil {
		t.Fatal(err)
	}
	id = commit("farm/up.json", "farm/keys/admin")
	if code, said := submit(id); code != client.ExitUsage || !strings.Contains(said, "the commit contains farm/keys/admin, farm/up.json, which gavel never uploads") {
		t.Errorf("a farm in the commit: exit status %d: %s", code, said)
	}
}
