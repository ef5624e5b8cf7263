package help

import (
	"strings"
	"testing"
)

func TestManualLines(t *testing.T) {
	for _, c := range []struct{ manual, want string }{
		{"One\nparagraph.\n\nAnother.", ".PP\nOne paragraph.\n.PP\nAnother."},
		{"See:\n  a  b\n\n  c\nThen.", ".PP\nSee:\n.PP\n.EX\n  a  b\n\n  c\n.EE\n.PP\nThen."},
		{"  a" + strings.Repeat("b", 75), ".PP\n.in -5n\n.EX\n  a" + strings.Repeat("b", 75) + "\n.EE\n.in"},
		{".gavelignore, ~ and \\", ".PP\n\\&.gavelignore, \\(ti and \\e"},
	} {
		if got := describeInManual(c.manual); got != c.want {
			t.Errorf("%q became\n%s\nwant\n%s", c.manual, got, c.want)
		}
	}
}
