package placeoutputs

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"gavel/cas"
	"gavel/cas/tree"
	"gavel/internal/testkit/files"
)

// built places the outputs of a build that got these inputs.
func built(t *testing.T, d Declared, dir string, made map[string]string, inputs ...string) Copies {
	t.Helper()
	target := NewTarget(dir, d)
	target.NoteUpload(slices.DeleteFunc(scan(t, dir), func(e tree.Entry) bool { return !slices.Contains(inputs, e.Path) }))
	left, err := target.Place(Result{Outputs: results(t, made)})
	if err != nil || len(left.Changed) > 0 {
		t.Fatalf("%+v, %v", left, err)
	}
	return left.Copies
}

func scan(t *testing.T, dir string) []tree.Entry {
	t.Helper()
	entries, err := tree.Scan(t.Context(), dir, tree.Options{})
	must(t, err)
	return entries
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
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
	want := []string{"d/ignored", "d/notes"}
	for _, name := range []string{"git", "no git"} {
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
	if left, err := NewTarget(dir, d).Place(r); err == nil || !slices.Equal(left.Failed, d.Outputs) {
		t.Errorf("%+v, %v", left, err)
	}
	wantText(t, dir, "notes", "mine")
}

// gavel run once lost uncommitted work that was in the stash while the job's files were uploaded.
func TestAFileThatDifferedOnlyDuringTheUploadIsKept(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"text": "work"})
	target := NewTarget(dir, Declared{Outputs: []string{"text"}})
	files.Write(t, dir, map[string]string{"text": "old"})
	target.NoteUpload(scan(t, dir))
	files.Write(t, dir, map[string]string{"text": "work"})
	left, err := target.Place(Result{Outputs: results(t, map[string]string{"text": "OLD"})})
	if err != nil || !slices.Equal(left.Changed, []string{"text"}) {
		t.Errorf("%+v, %v", left, err)
	}
	wantText(t, dir, "text", "work")
}

// A formatted source that came out of the stash during a run once counted as gavel's, and the next run removed it.
func TestAFileThatAppearsWithTheResultsContentStaysTheUsers(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	dir := t.TempDir()
	d := Declared{Outputs: []string{"src"}}
	work := map[string]string{"src/new": "WORK"}
	target := NewTarget(dir, d)
	files.Write(t, dir, work)
	target.NoteUpload(scan(t, dir))
	_, err := target.Place(Result{Outputs: results(t, work)})
	must(t, err)
	built(t, d, dir, map[string]string{"src/other": "1"})
	wantText(t, dir, "src/new", "WORK")
}

func TestAFileThatTheUploadConvertsIsReplaced(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"crlf": "a\r\n", "filtered": "mine"})
	files.GitIn(t, dir, "init")
	files.GitIn(t, dir, "config", "core.autocrlf", "true")
	files.GitIn(t, dir, "add", ".")
	target := NewTarget(dir, Declared{Outputs: []string{"crlf", "filtered"}})
	got := cas.Of([]byte("a\n"))
	target.NoteUpload([]tree.Entry{{Path: "crlf", Type: tree.File, Digest: got, Executable: true}, {Path: "filtered", Type: tree.File, Digest: got}})
	left, err := target.Place(Result{Outputs: results(t, map[string]string{"crlf": "A\n", "filtered": "A\n"})})
	if err != nil || left.Changed != nil || !slices.Equal(left.Copies.Paths, []string{"filtered"}) {
		t.Errorf("%+v, %v", left, err)
	}
	wantText(t, dir, "crlf", "A\n")
}

func TestADownloadSavesAFormattedSourceButNoEarlierResult(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"text": "work"})
	built(t, Declared{Outputs: []string{"text"}}, dir, map[string]string{"text": "WORK"}, "text")
	app := Declared{Outputs: []string{"app"}}
	built(t, app, dir, map[string]string{"app": "1"})
	left, err := NewDownloadTarget(dir, []string{"app", "text"}).Add(results(t, map[string]string{"app": "2", "text": "OLD"}))
	if err != nil || !slices.Equal(left.Copies.Paths, []string{"text"}) {
		t.Fatalf("%+v, %v", left, err)
	}
	wantText(t, left.Copies.Dir, "text", "WORK")
	if c := built(t, app, dir, map[string]string{"app": "3"}); c.Paths != nil {
		t.Errorf("a downloaded file was saved: %+v", c)
	}
}

func TestACopyOfOtherContentDoesNotCount(t *testing.T) {
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"text": "stashed"})
	root, err := os.OpenRoot(dir)
	must(t, err)
	defer root.Close()
	c := Copies{Dir: t.TempDir()}
	if err := c.save(root, "text", fingerprintOf([]byte("work"))); !errors.Is(err, errChanged) {
		t.Errorf("got %v, want errChanged", err)
	}
}

// The link was once removed like an empty directory, together with a stale result behind it.
func TestALinkAboveAStaleResultStays(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"build/": ""})
	must(t, os.Symlink("build", filepath.Join(dir, "dist")))
	for _, name := range []string{"dist/a", "dist/b"} {
		must(t, placeNow(dir, []string{"dist"}, results(t, map[string]string{name: "1"})))
	}
	wantText(t, dir, "build/b", "1")
}
