//go:build linux

package upload

import (
	"testing"

	"gavel/internal/base/gitcheckout"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/longtest"
)

func TestTrackedFiles(t *testing.T) {
	longtest.Slow(t)
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"sub/a key": "", "sub/new": "", "top": ""})
	if (&selection{dir: dir}).tracked("top") {
		t.Error("tracked without a repository")
	}
	files.GitIn(t, dir, "init", "-q")
	files.GitIn(t, dir, "add", "sub/a key", "top")
	for at, want := range map[string]map[string]bool{dir: {"sub/a key": true, "sub/new": false, "top": true}, dir + "/sub": {"a key": true, "new": false, "top": false}} {
		c, err := gitcheckout.Open(t.Context(), at)
		if err != nil {
			t.Fatal(err)
		}
		s := &selection{dir: at, checkout: c}
		for p, want := range want {
			if got := s.tracked(p); got != want {
				t.Errorf("%s: %q tracked %v, want %v", at, p, got, want)
			}
		}
	}
}
