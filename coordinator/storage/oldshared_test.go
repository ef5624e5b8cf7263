package storage

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func checkShared(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func writeShared(t *testing.T, dir, name, content string) {
	t.Helper()
	path := filepath.Join(dir, name)
	checkShared(t, os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(content), 0o644))
}

func TestLinkFilesKeepsWhatTheStoreHasChanged(t *testing.T) {
	old, own := t.TempDir(), t.TempDir()
	for _, name := range []string{"logs/a/b", "images/names/kept.json", "images/names/moved.json", "images/names/removed.json"} {
		writeShared(t, old, name, "old")
	}
	writeShared(t, own, "images/names/moved.json", "new")
	writeShared(t, own, "images/revisions/names/removed.json", "{}")
	checkShared(t, LinkFiles(old, own), LinkFiles(old, own), RemoveShared(old))
	for name, want := range map[string]string{"logs/a/b": "old", "images/names/kept.json": "old", "images/names/moved.json": "new", "images/names/removed.json": ""} {
		if got, _ := os.ReadFile(filepath.Join(own, name)); string(got) != want {
			t.Errorf("%s has %q, want %q", name, got, want)
		}
	}
	if left, err := os.ReadDir(old); len(left) > 0 || err != nil {
		t.Errorf("the old store still has %v (%v)", left, err)
	}
}
