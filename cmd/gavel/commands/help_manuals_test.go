package commands_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"gavel/cmd/gavel/help"
)

func TestManualLines(t *testing.T) {
	for _, c := range []struct{ manual, want string }{
		{"One\nparagraph.\n\nAnother.", ".PP\nOne paragraph.\n.PP\nAnother."},
		{"See:\n  a  b\n\n  c\nThen.", ".PP\nSee:\n.PP\n.EX\n  a  b\n\n  c\n.EE\n.PP\nThen."},
		{"  a" + strings.Repeat("b", 75), ".PP\n.in -5n\n.EX\n  a" + strings.Repeat("b", 75) + "\n.EE\n.in"},
		{".gavelignore, ~ and \\", ".PP\n\\&.gavelignore, \\(ti and \\e"},
	} {
		dir := t.TempDir()
		root := &cobra.Command{Use: "tool", Long: c.manual}
		root.AddCommand(help.ManualsCommand())
		root.SetArgs([]string{"manuals", dir})
		if err := root.Execute(); err != nil {
			t.Fatal(err)
		}
		page, err := os.ReadFile(filepath.Join(dir, "tool.1"))
		if err != nil {
			t.Fatal(err)
		}
		_, rest, _ := strings.Cut(string(page), ".SH DESCRIPTION\n")
		if got, _, _ := strings.Cut(rest, "\n.SH "); got != c.want {
			t.Errorf("%q became\n%s\nwant\n%s", c.manual, got, c.want)
		}
	}
}
