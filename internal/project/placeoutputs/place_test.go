package placeoutputs

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"gavel/cas/tree"
	"gavel/internal/project/upload"
	"gavel/internal/testkit/files"
)

func results(t *testing.T, content map[string]string) (all []upload.Made) {
	t.Helper()
	dir := t.TempDir()
	files.Write(t, dir, content)
	entries, err := tree.Scan(t.Context(), dir, tree.Options{})
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		all = append(all, upload.Made{Entry: e, Local: filepath.Join(dir, e.Path)})
	}
	return all
}

// placeNow writes outputs as a command does during which nothing has changed.
func placeNow(dir string, outputs []string, made []upload.Made) error {
	d := Declared{Outputs: outputs}
	left, err := NewTarget(dir, d).Place(Result{Outputs: made})
	return errors.Join(err, ChangedError(left.Unwritten("", "")))
}

func TestPlaceRemovesOnlyItsOwnFiles(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	dir, declared := t.TempDir(), []string{"d"}
	if err := placeNow(dir, declared, results(t, map[string]string{"d/app": "1", "d/old/stale": "1", "d/edited": "1"})); err != nil {
		t.Fatal(err)
	}
	files.Write(t, dir, map[string]string{"d/edited": "mine", "d/notes": "mine"})
	if err := placeNow(dir, declared, results(t, map[string]string{"d/app": "2", "d/old": "a file now"})); err != nil {
		t.Fatal(err)
	}
	for p, want := range map[string]string{"d/app": "2", "d/old": "a file now", "d/edited": "mine", "d/notes": "mine"} {
		if got, err := os.ReadFile(filepath.Join(dir, p)); string(got) != want {
			t.Errorf("%s has %q: %v", p, got, err)
		}
	}
}

func TestPlaceStaysInTheProject(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	dir, outside := t.TempDir(), t.TempDir()
	if err := os.Symlink(outside, filepath.Join(dir, "d")); err != nil {
		t.Fatal(err)
	}
	err := placeNow(dir, []string{"d"}, results(t, map[string]string{"d/app": "1"}))
	if written, _ := os.ReadDir(outside); err == nil || len(written) > 0 {
		t.Errorf("%v, and it wrote %v", err, written)
	}
}

func TestAddReplacesOnlyFilesOfTheSameName(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"app": "old", "main.c": "mine", "d/notes": "mine"})
	declared := []string{"app", "d/lib"}
	if _, err := NewDownloadTarget(dir, declared).Add(results(t, map[string]string{"app": "new", "d/lib": "new"})); err != nil {
		t.Fatal(err)
	}
	for p, want := range map[string]string{"app": "new", "d/lib": "new", "main.c": "mine", "d/notes": "mine"} {
		if got, err := os.ReadFile(filepath.Join(dir, p)); string(got) != want {
			t.Errorf("%s has %q: %v", p, got, err)
		}
	}
}

func TestAFailedBuildLeavesTheOutputsAndReplacesTheReports(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	dir, d := t.TempDir(), Declared{Outputs: []string{"app"}, Reports: []string{"junit.xml"}}
	passed := Result{Outputs: results(t, map[string]string{"app": "1"}), Reports: results(t, map[string]string{"junit.xml": "passed"})}
	for _, r := range []Result{passed, {}} {
		if _, err := NewTarget(dir, d).Place(r); err != nil {
			t.Fatal(err)
		}
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 1 || left[0].Name() != "app" {
		t.Errorf("the directory has %v: %v", left, err)
	}
}

func TestAddWritesNothingOfAResultWithUndeclaredPaths(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"Makefile": "mine", ".git/hooks/pre-commit": "mine"})
	if err := os.Symlink(".git/hooks", filepath.Join(dir, "out")); err != nil { // an earlier result may have been this link
		t.Fatal(err)
	}
	for _, stray := range []string{"Makefile", ".git/hooks/pre-commit", "out/pre-commit"} {
		_, err := NewDownloadTarget(dir, []string{"app", "out"}).Add(results(t, map[string]string{"app": "1", stray: "theirs"}))
		got, _ := os.ReadFile(filepath.Join(dir, stray))
		if _, missing := os.Stat(filepath.Join(dir, "app")); err == nil || missing == nil || string(got) != "mine" {
			t.Errorf("%s has %q: %v", stray, got, err)
		}
	}
}

// A command may change a file in place. If the build did not get that file, its output would replace the user's text.
func TestOnlyAnUntouchedResultCountsAsEarlier(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	dir, d := t.TempDir(), Declared{Outputs: []string{"app", "d", "edited", "mixed"}}
	files.Write(t, dir, map[string]string{"app": "mine"})
	if got := d.Earlier(dir); got != nil {
		t.Errorf("before any build, %v count as earlier results", got)
	}
	if _, err := NewTarget(dir, d).Place(Result{Outputs: results(t, map[string]string{"app": "1", "d/a/b": "1", "edited": "1", "mixed/z": "1"})}); err != nil {
		t.Fatal(err)
	}
	files.Write(t, dir, map[string]string{"edited": "mine", "mixed/notes": "mine"})
	if got := d.Earlier(dir); !slices.Equal(got, []string{"app", "d"}) {
		t.Errorf("%v count as earlier results", got)
	}
}
