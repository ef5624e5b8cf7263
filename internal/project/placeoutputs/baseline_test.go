package placeoutputs

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"gavel/internal/testkit/files"
)

// gavel run once replaced a source file with a formatter's output, and the edit that was saved meanwhile was lost.
func TestAFileThatHasChangedSinceTheBaselineIsKept(t *testing.T) {
	write := func(name, text string) error { return os.WriteFile(name, []byte(text), 0o644) }
	then := time.Unix(1e9, 0)
	for name, c := range map[string]struct {
		meanwhile func() error
		kept      []string
	}{
		"nothing":                {func() error { return nil }, nil},
		"saved without a change": {func() error { return errors.Join(os.Remove("text"), write("text", "old")) }, nil},
		"made equal":             {func() error { return write("text", "new") }, nil},
		"a file beside outputs":  {func() error { return write("d/notes", "own") }, nil},
		"the same size and time": {func() error { return errors.Join(write("text", "own"), os.Chtimes("text", then, then)) }, []string{"text"}},
		"edited in a directory":  {func() error { return write("d/old", "own") }, []string{"d/old"}},
		"deleted":                {func() error { return os.Remove("d/old") }, []string{"d/old"}},
		"created":                {func() error { return errors.Join(write("app", "own"), write("d/fresh", "own")) }, []string{"app", "d/fresh"}},
		"another link":           {func() error { return errors.Join(os.Remove("link"), os.Symlink("d", "link")) }, []string{"link"}},
		"a directory for a file": {func() error { return errors.Join(os.Remove("text"), os.Mkdir("text", 0o755)) }, []string{"text"}},
		"a file for a directory": {func() error { return errors.Join(os.RemoveAll("d"), write("d", "own")) }, []string{"d"}},
	} {
		for how, place := range map[string]func(*Target, Result) (Left, error){
			"Place": (*Target).Place,
			"Add":   func(to *Target, r Result) (Left, error) { return to.Add(r.Outputs) },
		} {
			t.Run(how+"/"+name, func(t *testing.T) {
				t.Setenv("XDG_CACHE_HOME", t.TempDir())
				t.Chdir(t.TempDir())
				files.Write(t, ".", map[string]string{"text": "old", "d/old": "old"})
				if err := errors.Join(os.Symlink("text", "link"), os.Chtimes("text", then, then)); err != nil {
					t.Fatal(err)
				}
				d := Declared{Outputs: []string{"app", "d", "link", "text"}}
				target := NewTarget(".", d)
				if err := c.meanwhile(); err != nil {
					t.Fatal(err)
				}
				edited := readBaseline(".", d.Outputs)
				made := map[string]string{"app": "new", "d/fresh": "new", "d/old": "new", "link": "new", "text": "new"}
				left, err := place(target, Result{Outputs: results(t, made)})
				if err != nil || !slices.Equal(left.Changed, c.kept) {
					t.Fatalf("it kept %v, want %v: %v", left.Changed, c.kept, err)
				}
				now := readBaseline(".", d.Outputs)
				for _, p := range append(c.kept, "d/notes") {
					if now[p] != edited[p] {
						t.Errorf("the change of %s is lost", p)
					}
				}
				for p := range made {
					if got, err := os.ReadFile(p); !Within(p, c.kept) && string(got) != "new" {
						t.Errorf("%s has %q: %v", p, got, err)
					}
				}
			})
		}
	}
}

func TestAnOutputBehindALinkIsNoChange(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"build/app": "0"})
	if err := os.Symlink("build", filepath.Join(dir, "dist")); err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"1", "2"} {
		if err := placeNow(dir, []string{"dist"}, results(t, map[string]string{"dist/app": text})); err != nil {
			t.Error(err)
		}
	}
}

func TestAnOutputThatCannotBeWrittenIsNamedAndStopsNoOther(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	dir, d := t.TempDir(), Declared{Outputs: []string{"a", "b"}}
	files.Write(t, dir, map[string]string{"a/notes": "own"})
	left, err := NewTarget(dir, d).Place(Result{Outputs: results(t, map[string]string{"a": "1", "b": "1"})})
	if _, missing := os.Stat(filepath.Join(dir, "b")); err == nil || missing != nil || !slices.Equal(left.Failed, []string{"a"}) {
		t.Errorf("%+v, %v, %v", left, err, missing)
	}
}
