//go:build linux

package warmdirs

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// Inputs never change their date, so Go would pass a test whose data was edited, and make would see nothing to do.
func TestNothingInACacheIsTrustedByItsDate(t *testing.T) {
	dir, outside := t.TempDir(), filepath.Join(t.TempDir(), "file")
	err := errors.Join(os.WriteFile(outside, nil, 0o644), os.Symlink(outside, filepath.Join(dir, "link")))
	for name, text := range map[string]string{"1-d": "go index v2\n", "2-d": "# test log\n", "3-d": "!<arch>\n"} {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	if err := errors.Join(err, backdate(t.Context(), dir)); err != nil {
		t.Fatal(err)
	}
	if left, _ := filepath.Glob(dir + "/*-d"); len(left) != 1 {
		t.Errorf("left are %q", left)
	}
	for path, old := range map[string]bool{filepath.Join(dir, "3-d"): true, dir: true, outside: false} {
		if info, err := os.Stat(path); err != nil || (info.ModTime().Unix() == longAgo) != old {
			t.Errorf("%s: want dated back %t: %v", path, old, err)
		}
	}
}
