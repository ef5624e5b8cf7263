package tree

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/cas"
)

// intruder serves one text, after it has created a file in the directory of the download.
type intruder struct{ file string }

func (i intruder) Fetch(_ context.Context, want []cas.Digest, each func(cas.Digest, io.Reader) error) error {
	if err := os.WriteFile(i.file, []byte("own"), 0o644); err != nil {
		return err
	}
	return each(want[0], strings.NewReader("new"))
}

func TestADownloadIntoAnEmptyDirectoryKeepsAFileThatAppearsThere(t *testing.T) {
	es := []Entry{{Path: "app", Type: File, Digest: cas.Of([]byte("new"))}, {Path: "link", Type: Symlink, Target: "app"}}
	for name, fails := range map[string]bool{"app": true, "link": true, "notes": false} {
		dir := t.TempDir()
		file := filepath.Join(dir, name)
		err := Download(t.Context(), intruder{file}, es, dir, Options{Alone: true})
		if got, _ := os.ReadFile(file); string(got) != "own" || (err != nil) != fails {
			t.Errorf("%s has %q: %v", name, got, err)
		}
	}
}
