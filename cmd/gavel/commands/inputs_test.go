package commands_test

import (
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/api/client/farmdir"
	"gavel/api/client/upload"
	"gavel/internal/testkit/farmfiles"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/part"
)

func TestFarmIsNoDirectoryToBuild(t *testing.T) {
	farm := farmfiles.New(t, filepath.Join(t.TempDir(), "farm"))
	files.Write(t, string(farm), map[string]string{"project/main.c": ""})
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(string(farm), link); err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{string(farm), link, farm.Keys(), link + "/keys"} {
		code, _, stderr := farmtest.Call(t.Context(), "submit", "--farm", string(farm), "--output", "a", dir, "--", "make")
		if code != client.ExitUsage || !strings.Contains(stderr, "is the directory of a farm, or part of one") {
			t.Errorf("%s: exit status %d: %s", dir, code, stderr)
		}
	}
	if _, err := client.NewOrder(filepath.Join(string(farm), "project"), []string{"make"}, "app"); err != nil {
		t.Errorf("a project beside a farm's own files: %v", err)
	}
}

// A farm that runs in the sources changes while they are read. The upload must not fail, and
// builders must not see the farm's keys. Outputs that existed before are built again.
func TestSubmitAroundTheFarm(t *testing.T) {
	part.Slow(t)
	f := farmtest.New(t, "--coordinators", "1", "--workers", "6")
	project := filepath.Dir(f.Dir)
	files.Write(t, project, map[string]string{"in": "new", "out": "stale", "mid.o": "stale", "copy": ""})
	files.Modify(t, project, "out", "mid.o", "in")
	journal, err := os.ReadFile(filepath.Join(f.Dir, "worker-1", "journal.db"))
	if err != nil {
		t.Fatal(err)
	}
	files.Write(t, project, map[string]string{"lost/j": string(journal)})
	script := `[ in -nt mid.o ] && cp in mid.o; [ mid.o -nt out ] && cp mid.o out; : >seen; list=$(find . -type f | sort); echo "$list" >seen`
	code, stdout, stderr := farmtest.Call(t.Context(), "submit", "--farm", f.Dir, "--json", "--output", "out", "--output", "seen", project, "--", "sh", "-c", script)
	r := new(client.Report)
	if err := json.Unmarshal([]byte(stdout), r); code != client.ExitDone || err != nil {
		t.Fatalf("exit status %d, %v: %s", code, err, stderr)
	}
	got := filepath.Join(t.TempDir(), "got")
	if code, _, stderr := farmtest.Call(t.Context(), "download", r.Build, "--farm", f.Dir, "-o", got); code != client.ExitDone {
		t.Fatal(stderr)
	}
	for name, want := range map[string]string{"out": "new", "seen": "./copy\n./in\n./mid.o\n./out\n./seen\n"} {
		if content, err := fs.ReadFile(os.DirFS(got), name); err != nil || string(content) != want {
			t.Errorf("%s is %q, want %q: %v", name, content, want, err)
		}
	}
	// The files have the same times if somebody builds again from the inputs.
	evidence := filepath.Join(t.TempDir(), "evidence")
	if code, _, stderr := farmtest.Call(t.Context(), "download", r.Build, "--farm", f.Dir, "--inputs", evidence); code != client.ExitDone {
		t.Fatal(stderr)
	}
	bundle := filepath.Join(evidence, client.AttestationsDir, filepath.Base(r.Attestations[0]))
	if code, stdout, stderr := farmtest.Call(t.Context(), "rebuild", bundle, "--inputs", evidence, "--key", strings.TrimSuffix(bundle, ".sigstore.json")+".pub"); code != client.ExitDone {
		t.Errorf("built again: exit status %d: %s%s", code, stdout, stderr)
	}
}

// Everybody who may submit builds can read an image.
func TestImagesHoldNoFarm(t *testing.T) {
	farm := farmfiles.New(t, filepath.Join(t.TempDir(), "farm"))
	admin, err := os.ReadFile(farm.Key(farmdir.KeyAdmin))
	if err != nil {
		t.Fatal(err)
	}
	for what, c := range map[string]struct {
		files map[string]string
		says  string
	}{
		"a key":   {map[string]string{"etc/passwd": "", "root/x": string(admin)}, "private keys at root/x"},
		"a farm":  {map[string]string{"srv/lock": "", "srv/nodes.lock": ""}, "private keys at srv"},
		"neither": {map[string]string{"etc/passwd": "", "etc/lock": ""}, ""},
	} {
		dir := t.TempDir()
		files.Write(t, dir, c.files)
		for _, source := range []string{dir, "dir:" + dir} {
			if err := upload.RefusePrivate(source); (err != nil) != (c.says != "") || err != nil && !strings.Contains(err.Error(), c.says) {
				t.Errorf("%s: %v, want %q", what, err, c.says)
			}
		}
	}
	if code, _, stderr := farmtest.Call(t.Context(), "image", "add", "x", string(farm), "--farm", string(farm)); code != client.ExitUsage || !strings.Contains(stderr, "Nothing was added") {
		t.Errorf("a farm as an image: exit status %d: %s", code, stderr)
	}
}
