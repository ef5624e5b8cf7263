package upload

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	reapi "gavel/api/action"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/internal/testkit/files"
)

// laid returns the paths of a directory's inputs.
func laid(t *testing.T, o *Inputs) (paths []string) {
	t.Helper()
	entries, _, err := o.selectDirectory(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := tree.Directories(entries); err != nil {
		t.Error(err)
	}
	for _, e := range entries {
		if !strings.HasPrefix(e.Path, ".git") {
			paths = append(paths, e.Path)
		}
	}
	return paths
}

func TestProductsChangeNoInput(t *testing.T) {
	o := &Inputs{Dir: t.TempDir(), Action: &reapi.Action{}, Products: []string{"out/bin/app", "docs", "src/gen.c"}}
	files.Write(t, o.Dir, map[string]string{"src/a.c": "a", "docs/index.md": "tracked", "docs.txt": "beside"})
	if err := os.Mkdir(filepath.Join(o.Dir, "empty"), 0o755); err != nil {
		t.Fatal(err)
	}
	files.GitIn(t, o.Dir, "init")
	files.GitIn(t, o.Dir, "add", ".")
	want := []string{"docs", "docs.txt", "docs/index.md", "empty", "src", "src/a.c"}
	if got := laid(t, o); !slices.Equal(got, want) {
		t.Errorf("before the builds: %q", got)
	}
	files.Write(t, o.Dir, map[string]string{"out/bin/app": "old", "docs/html/index.html": "made", "src/gen.c": "made"})
	if got := laid(t, o); !slices.Equal(got, want) {
		t.Errorf("after the builds: %q", got)
	}
	o.Made = []Made{{Entry: tree.Entry{Path: "out/bin/app", Type: tree.File, Digest: cas.Empty}, Local: os.DevNull}}
	if got := laid(t, o); !slices.Equal(got, slices.Insert(want, 4, "out", "out/bin", "out/bin/app")) {
		t.Errorf("with a result: %q", got)
	}
}
