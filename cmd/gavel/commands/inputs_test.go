//go:build linux

package commands_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/api/client"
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
