package newfolder

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func put(t *testing.T, dir string, paths ...string) {
	t.Helper()
	for _, p := range paths {
		name := filepath.Join(dir, p)
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o777), os.WriteFile(name, []byte(p), 0o666)); err != nil {
			t.Fatal(err)
		}
	}
}

// has checks all paths below dir.
func has(t *testing.T, dir, want string) {
	t.Helper()
	var got []string
	err := fs.WalkDir(os.DirFS(dir), ".", func(p string, _ fs.DirEntry, err error) error { got = append(got, p); return err })
	if err != nil || strings.Join(got[1:], " ") != want {
		t.Errorf("the directory has %q, want %q: %v", got[1:], want, err)
	}
}

// A full disk left half a release, which then blocked the next try.
func TestAFailedWriteLeavesNothingAndTheNextOneSucceeds(t *testing.T) {
	for folder, want := range map[string]string{".": "a d d/b", "release/v1": "release release/v1 release/v1/a release/v1/d release/v1/d/b"} {
		top := t.TempDir()
		before, _ := os.Stat(top)
		if err := Write(filepath.Join(top, folder), func(dir string) error { put(t, dir, "a"); return syscall.ENOSPC }); !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("%s: %v", folder, err)
		}
		has(t, top, "")
		if err := Write(filepath.Join(top, folder), func(dir string) error { put(t, dir, "a", "d/b"); return nil }); err != nil {
			t.Errorf("%s: %v", folder, err)
		}
		has(t, top, want)
		if after, _ := os.Stat(top); !os.SameFile(before, after) {
			t.Errorf("%s: the existing directory was replaced", folder)
		}
	}
}

func TestWriteReplacesNoFile(t *testing.T) {
	for folder, want := range map[string]string{".": "b", "new": "new new/b"} {
		top := t.TempDir()
		err := Write(filepath.Join(top, folder), func(dir string) error {
			put(t, dir, "a", "b")
			put(t, filepath.Join(top, folder), "b")
			return nil
		})
		if !errors.Is(err, fs.ErrExist) {
			t.Errorf("%s: %v", folder, err)
		}
		has(t, top, want)
	}
}

func TestTidyClearsUpAfterAKill(t *testing.T) {
	const stage = stagePrefix + "X/"
	for want, left := range map[string][]string{
		"":      {stage + lockName, stage + partName + "/a"},
		"a b":   {stage + lockName, "a", stage + wholeName + "/b"},
		"other": {stage + partName + "/a", "other"},
	} {
		top := t.TempDir()
		put(t, top, left...)
		if err := Tidy(top); err != nil {
			t.Error(err)
		}
		has(t, top, want)
	}
}

func TestTidyLeavesARunningWriteAlone(t *testing.T) {
	top := t.TempDir()
	if err := Write(top, func(dir string) error { put(t, dir, "a"); return Tidy(top) }); err != nil {
		t.Error(err)
	}
	has(t, top, "a")
}
