package engine

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/internal/testkit/files"
)

func TestATestKeepsItsReportBesideAFileThatCannotBeStored(t *testing.T) {
	for cause, leave := range map[string]func(dir string) error{
		"UTF-8":   func(dir string) error { return os.WriteFile(filepath.Join(dir, "\xff"), nil, 0o644) },
		"symlink": func(dir string) error { return os.Symlink("a/../../../out", filepath.Join(dir, "link")) },
	} {
		dir := t.TempDir()
		files.Write(t, dir, map[string]string{"test.xml": "<testsuites/>", "undeclared/fine": "x"})
		if err := leave(filepath.Join(dir, "undeclared")); err != nil {
			t.Fatal(err)
		}
		kept, note, err := reports(t.Context(), dir, []string{"absent", "test.xml", "undeclared"})
		if err != nil || len(kept) != 1 || kept[0].Path != "test.xml" || !strings.Contains(note, cause) {
			t.Errorf("%s: kept are %v, with the note %q: %v", cause, kept, note, err)
		}
	}
}
