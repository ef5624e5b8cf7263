package machineneeds

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// noted is a test that notes how it was ended, and goes on.
type noted struct {
	testing.TB
	ends []string
}

func (n *noted) Skipf(string, ...any)  { n.ends = append(n.ends, "skipped") }
func (n *noted) Fatalf(string, ...any) { n.ends = append(n.ends, "failed") }

func TestARefusalIsCountedOrFails(t *testing.T) {
	list, refused := filepath.Join(t.TempDir(), "skipped"), errors.New("refused")
	t.Setenv(listVariable, list)
	end := func(all string, refused error) string {
		t.Setenv(allVariable, all)
		n := &noted{TB: t}
		skipUnless(n, "wings", refused)
		return append(n.ends, "ran")[0]
	}
	if got := strings.Join([]string{end("", nil), end("1", nil), end("", refused), end("", refused)}, " "); got != "ran ran skipped skipped" {
		t.Errorf("the tests ended so: %s", got)
	}
	line := "wings\t" + filepath.Base(os.Args[0]) + " " + t.Name() + "\n"
	if got, err := os.ReadFile(list); string(got) != line+line {
		t.Errorf("the list has %q (%v)", got, err)
	}
	if got := end("1", refused); got != "failed" {
		t.Errorf("in CI the test %s", got)
	}
}
