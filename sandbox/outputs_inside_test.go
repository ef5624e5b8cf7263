//go:build linux

package sandbox

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The collector has one buffer, which is as large as the largest output so far. Comparing two files takes
// a whole one.
func TestComparingAfterASmallOutput(t *testing.T) {
	dir := t.TempDir()
	from, to := filepath.Join(dir, "from"), filepath.Join(dir, "to")
	if err := os.WriteFile(from, []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	src, err := os.Open(from)
	if err != nil {
		t.Fatal(err)
	}
	defer src.Close()
	dst, err := os.Create(to)
	if err != nil {
		t.Fatal(err)
	}
	defer dst.Close()
	c := &collector{ctx: t.Context()}
	if err := c.content(int(dst.Fd()), int(src.Fd()), 1); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(to); err != nil || string(got) != "x" {
		t.Errorf("copied is %q: %v", got, err)
	}
	for _, second := range []string{"abc", "abd"} {
		if same, err := c.same(strings.NewReader("abc"), strings.NewReader(second)); err != nil || same != (second == "abc") {
			t.Errorf("abc and %s: %v %v", second, same, err)
		}
	}
}
