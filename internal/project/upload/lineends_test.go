//go:build linux

package upload

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	reapi "gavel/api/action"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/longtest"
)

// A clean checkout of a project with "*.bat text eol=crlf" was refused, with advice that made
// another checkout to be refused in the same words.
func TestCheckoutInAnotherWriting(t *testing.T) {
	longtest.Slow(t)
	dir := t.TempDir()
	git := func(args ...string) string {
		t.Helper()
		c := exec.Command("git", append([]string{"-C", dir, "-c", "user.name=x", "-c", "user.email=x@example.org", "-c", "core.safecrlf=false"}, args...)...)
		out, err := c.CombinedOutput()
		if err != nil {
			t.Fatalf("git %q: %v\n%s", args, err, out)
		}
		return strings.TrimSpace(string(out))
	}
	files.Write(t, dir, map[string]string{
		".gitattributes": "*.bat text eol=crlf\n*.id ident\n*.u16 text working-tree-encoding=UTF-16 eol=crlf\n*.big filter=shout\n",
		"run.bat":        "echo hi\r\n", "x.id": "$Id$\n", "y.u16": "\xff\xfea\x00\r\x00\n\x00", "plain": "a\r\nb\n", "build.sh": "true\n",
	})
	git("init", "-q")
	git("add", "-A")
	git("commit", "-q", "-m", "x")
	commit := git("rev-parse", "HEAD")
	if err := errors.Join(os.Remove(filepath.Join(dir, "x.id")), os.Remove(filepath.Join(dir, "y.u16"))); err != nil {
		t.Fatal(err)
	}
	git("checkout", "--", ".")
	o := &Inputs{Dir: dir, Action: &reapi.Action{}}
	o.Action.Source = "git+https://example.org/x.git@" + commit
	entries, s, err := o.selectCommit(t.Context(), func(tree.Progress) {})
	if err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(s.rewritten, " "); got != "run.bat x.id y.u16" {
		t.Errorf("written in another way are %q", got)
	}
	for _, e := range entries {
		if e.Path == "run.bat" && e.Digest != cas.Of([]byte("echo hi\n")) {
			t.Errorf("run.bat is not the commit's: %+v", e)
		}
	}
	if _, err := os.Stat(s.temporary); err != nil {
		t.Error(err)
	}
	s.close()
	if _, err := os.Stat(s.temporary); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("%s is left: %v", s.temporary, err)
	}

	// Real differences are refused. If a filter changed a file, the advice is one that helps.
	files.Write(t, dir, map[string]string{"run.bat": "echo ho\r\n"})
	if _, _, err := o.selectCommit(t.Context(), func(tree.Progress) {}); err == nil || !strings.Contains(err.Error(), "M run.bat") {
		t.Errorf("a changed file: %v", err)
	}
	git("checkout", "--", "run.bat")
	git("config", "filter.shout.clean", "tr a-z A-Z")
	git("config", "filter.shout.smudge", "tr A-Z a-z")
	files.Write(t, dir, map[string]string{"c.big": "loud\n"})
	git("add", "-A")
	git("commit", "-q", "-m", "y")
	o.Action.Source = "git+https://example.org/x.git@" + git("rev-parse", "HEAD")
	if _, _, err := o.selectCommit(t.Context(), func(tree.Progress) {}); err == nil || !strings.Contains(err.Error(), "changed the content of c.big") || strings.Contains(err.Error(), "worktree") {
		t.Errorf("a filter: %v", err)
	}
}
