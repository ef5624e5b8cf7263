package execpath

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func TestFind(t *testing.T) {
	dir := t.TempDir()
	for name, mode := range map[string]os.FileMode{"a/tool": 0o644, "b/tool": 0o755, "a/data": 0o644, "a/dir/x": 0o755} {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), nil, mode); err != nil {
			t.Fatal(err)
		}
	}
	path := []string{"X=1", "PATH=/nowhere:" + dir + "/a:" + dir + "/b/tool:" + dir + "/b"}
	for name, want := range map[string]struct {
		file string
		err  error
	}{
		"tool":   {dir + "/b/tool", nil}, // comes after a file that cannot be executed
		"data":   {"", fs.ErrPermission},
		"dir":    {"", fs.ErrNotExist},
		"absent": {"", fs.ErrNotExist},
		"./x":    {"./x", nil}, // execve reports what is wrong with it
		"/y":     {"/y", nil},
	} {
		file, err := Find(name, path)
		if file != want.file || !errors.Is(err, want.err) {
			t.Errorf("%s: %q, %v; want %q, %v", name, file, err, want.file, want.err)
		}
	}
	if file, err := Find("tool", nil); err == nil {
		t.Errorf("found %s without a PATH", file)
	}
	t.Chdir(filepath.Join(dir, "b"))
	if file, err := Find("tool", []string{"PATH=:/nowhere"}); file != "./tool" || err != nil {
		t.Errorf("in the empty directory of PATH: %q, %v", file, err)
	}
}
