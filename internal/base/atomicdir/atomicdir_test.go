package atomicdir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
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
		"other": {stage + partName + "/a", "other"},
	} {
		top := t.TempDir()
		put(t, top, left...)
		Tidy(top)
		has(t, top, want)
	}
}

// A commit with a stage made gavel move the files of any directory into the folder that CI publishes.
func TestTidyFollowsNoLink(t *testing.T) {
	top, private := t.TempDir(), t.TempDir()
	put(t, private, "key")
	put(t, top, stagePrefix+"X/a")
	for name, target := range map[string]string{
		"X/whole": private, "X/" + partName: private, "X/" + lockName: filepath.Join(private, "made"), "Y": private,
	} {
		if err := os.Symlink(target, filepath.Join(top, stagePrefix+name)); err != nil {
			t.Fatal(err)
		}
	}
	Tidy(top)
	has(t, top, stagePrefix+"Y")
	has(t, private, "key")
}

func TestTidyLeavesARunningWriteAlone(t *testing.T) {
	top := t.TempDir()
	if err := Write(top, func(dir string) error { put(t, dir, "a"); Tidy(top); return nil }); err != nil {
		t.Error(err)
	}
	has(t, top, "a")
}

func TestTidyGivesAProcessTimeToLockItsStage(t *testing.T) {
	const stage = stagePrefix + "X"
	top := t.TempDir()
	put(t, top, stage+"/"+lockName)
	Tidy(top)
	has(t, top, stage+" "+stage+"/"+lockName)
	if err := os.Chtimes(filepath.Join(top, stage), time.Time{}, time.Now().Add(-2*lockTimeout)); err != nil {
		t.Fatal(err)
	}
	Tidy(top)
	has(t, top, "")
}

func TestReplaceKeepsTheOldFolderUntilTheNewOneIsWhole(t *testing.T) {
	top := t.TempDir()
	for _, c := range []struct {
		file string
		err  error
		want string
	}{{"a", nil, "f f/a"}, {"b", syscall.ENOSPC, "f f/a"}, {"c", nil, "f f/c"}} {
		if err := Replace(filepath.Join(top, "f"), func(dir string) error { put(t, dir, c.file); return c.err }); !errors.Is(err, c.err) {
			t.Errorf("%s: %v", c.file, err)
		}
		has(t, top, c.want)
	}
}
