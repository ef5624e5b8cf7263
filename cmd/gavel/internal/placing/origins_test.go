package placing

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"gavel/cas/tree"
	"gavel/internal/testkit/files"
)

// built places the outputs of a build that got these inputs.
func built(t *testing.T, d Declared, dir string, made map[string]string, inputs ...string) Copies {
	t.Helper()
	var entries []tree.Entry
	for _, p := range inputs {
		entries = append(entries, tree.Entry{Path: p, Type: tree.File})
	}
	r := Result{Outputs: results(t, made)}
	r.Uploaded.Note(entries)
	left, err := d.Place(dir, d.Baseline(dir), r)
	if err != nil || len(left.Changed) > 0 {
		t.Fatalf("%+v, %v", left, err)
	}
	return left.Copies
}

func wantText(t *testing.T, dir, p, want string) {
	t.Helper()
	if got, err := os.ReadFile(filepath.Join(dir, p)); string(got) != want {
		t.Errorf("%s has %q, want %q: %v", p, got, want, err)
	}
}

// A formatter's second run once left an untracked source out, and then removed it.
func TestAnInputStaysTheUsersFile(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	dir, d := t.TempDir(), Declared{Outputs: []string{"src"}}
	files.Write(t, dir, map[string]string{"src/a": "a", "src/new": "a"})
	if c := built(t, d, dir, map[string]string{"src/a": "A", "src/new": "A"}, "src/a", "src/new"); c.Line("") != "" {
		t.Errorf("inputs were saved: %+v", c)
	}
	if got := d.Earlier(dir); got != nil {
		t.Errorf("%v count as earlier results", got)
	}
	built(t, d, dir, map[string]string{"src/a": "A", "src/made": "1"}, "src/a")
	wantText(t, dir, "src/new", "A")
	built(t, d, dir, map[string]string{"src/a": "A"}, "src/a", "src/made")
	wantText(t, dir, "src/made", "1")
}

// gavel run once replaced an untracked file with the empty output of a job that had not got it.
func TestAFileWithoutAnotherCopyIsSaved(t *testing.T) {
	for name, want := range map[string][]string{"git": {"d/notes"}, "no git": {"d/ignored", "d/notes"}} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("XDG_CACHE_HOME", t.TempDir())
			dir, d := t.TempDir(), Declared{Outputs: []string{"d"}}
			files.Write(t, dir, map[string]string{".gitignore": "ignored", "d/notes": "mine", "d/ignored": "old", "d/equal": "1"})
			if name == "git" {
				files.GitIn(t, dir, "init")
			}
			c := built(t, d, dir, map[string]string{"d/notes": "1", "d/ignored": "1", "d/equal": "1"})
			if !slices.Equal(c.Paths, want) || !strings.HasSuffix(c.Line(""), c.Dir) {
				t.Fatalf("it saved %+v, want %v", c, want)
			}
			wantText(t, dir, "d/notes", "1")
			if again := built(t, d, dir, map[string]string{"d/notes": "2"}); again.Paths != nil {
				t.Errorf("its own result was saved: %+v", again)
			}
			wantText(t, dir, "d/equal", "1")
			wantText(t, c.Dir, "d/notes", "mine")

			old := time.Now().Add(-copiesKept - time.Hour)
			if err := os.Chtimes(c.Dir, old, old); err != nil {
				t.Fatal(err)
			}
			built(t, d, dir, map[string]string{"d/notes": "3"})
			if _, err := os.Stat(c.Dir); err == nil {
				t.Error("an old copy stays")
			}
		})
	}
}

func TestAFileThatCannotBeSavedStays(t *testing.T) {
	dir, d := t.TempDir(), Declared{Outputs: []string{"notes"}}
	files.Write(t, dir, map[string]string{"notes": "mine"})
	r := Result{Outputs: results(t, map[string]string{"notes": "1"})}
	t.Setenv("XDG_CACHE_HOME", filepath.Join(dir, "notes"))
	t.Setenv("TMPDIR", filepath.Join(dir, "notes"))
	if left, err := d.Place(dir, d.Baseline(dir), r); err == nil || !slices.Equal(left.Failed, d.Outputs) {
		t.Errorf("%+v, %v", left, err)
	}
	wantText(t, dir, "notes", "mine")
}
