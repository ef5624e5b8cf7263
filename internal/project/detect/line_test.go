package detect_test

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"gavel/internal/project/detect"
)

// A shell makes the same words of a line again, whatever is in them.
func TestLineForShell(t *testing.T) {
	words := []string{
		"plain", "two words", "it's", `"$HOME" and $(id)`, "`id`", "*", "~", "#no comment", "a=b", "-n", "\\", "line\nend", "tab\t", "", "Grüße", "!x", "a;b&c|d<e>f",
		"{a,b}", "\x1b[31m", "ends with '",
	}
	out, err := exec.Command("sh", "-c", "printf '%s\\0' "+detect.Line(words)).Output()
	if err != nil {
		t.Fatal(err)
	}
	if got := strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00"); !slices.Equal(got, words) {
		t.Errorf("%s\nbecame %q\nwant %q", detect.Line(words), got, words)
	}
}
