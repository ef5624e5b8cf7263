//go:build linux

package commands_test

import (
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
