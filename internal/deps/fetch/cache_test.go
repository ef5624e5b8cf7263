package fetch

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Two processes want one file. One opened the other's download just before that moved to its place,
// and then emptied the finished file.
func TestFinishedFilesAreNotReserved(t *testing.T) {
	dir := t.TempDir()
	name := filepath.Join(dir, "part")
	open := func() *os.File {
		f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { f.Close() })
		return f
	}
	first, second := open(), open()
	if !lockPart(first) {
		t.Error("a new download cannot be reserved")
	}
	if lockPart(second) {
		t.Error("two have the same download")
	}
	if err := os.Rename(name, filepath.Join(dir, "finished")); err != nil {
		t.Fatal(err)
	}
	first.Close()
	if lockPart(second) {
		t.Error("a finished file is reserved")
	}
	open() // a third one's new download
	if lockPart(second) {
		t.Error("a finished file is taken for the download that has its name now")
	}
}

// A tool's cache may have links, such as one that several users share. The link itself was kept.
func TestLinksToLocalFiles(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "shared"), []byte("content"), 0o600); err != nil {
		t.Fatal(err)
	}
	link := filepath.Join(dir, "link")
	if err := os.Symlink("shared", link); err != nil {
		t.Fatal(err)
	}
	f := wanted("content", serve(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "content") }))
	f.Local = []string{link}
	got, err := client(t).Fetch(t.Context(), []*File{f}, nil)
	if err != nil || got[0].Fresh {
		t.Fatalf("downloaded although it is here: %v", err)
	}
	if info, err := os.Lstat(got[0].Path); err != nil || !info.Mode().IsRegular() {
		t.Errorf("the cache has %v, %v", info.Mode(), err)
	}
}

// A file stands in for a symbolic link that cannot be made. Linux makes none with so long a target.
func TestLinksAsFiles(t *testing.T) {
	for _, target := range []string{"../files/a", strings.Repeat("../", 2000) + "files/a"} {
		link := filepath.Join(t.TempDir(), "link")
		if err := makeLink(target, link); err != nil {
			t.Fatal(err)
		}
		if got, err := readLink(link); err != nil || got != target {
			t.Errorf("a target of %d bytes comes back with %d: %v", len(target), len(got), err)
		}
	}
}
