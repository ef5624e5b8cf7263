//go:build linux

package check

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"gavel/api/action"
	"gavel/internal/base/gitcheckout"
	"gavel/internal/testkit/longtest"
)

func sh(t *testing.T, dir, script string) {
	t.Helper()
	c := exec.Command("sh", "-ec", script)
	c.Dir, c.Env = dir, []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + dir, "GIT_CONFIG_NOSYSTEM=1",
		"GIT_AUTHOR_NAME=a", "GIT_AUTHOR_EMAIL=a@example.org", "GIT_COMMITTER_NAME=a", "GIT_COMMITTER_EMAIL=a@example.org",
	}
	if out, err := c.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// uploadOf returns the files of a directory with the small .git that gavel run gives it.
func uploadOf(t *testing.T, dir string, epoch int64) files {
	in, sizes := files{}, map[string]int64{}
	must(0, filepath.WalkDir(dir, func(path string, e os.DirEntry, err error) error {
		name := strings.TrimPrefix(path, dir+"/")
		switch {
		case err != nil:
		case e.Name() == ".git" && e.IsDir():
			return filepath.SkipDir
		case e.IsDir():
			sizes[name] = 0
		case e.Type() == os.ModeSymlink:
			target := must(os.Readlink(path))
			in[name], sizes[name] = "-> "+target, int64(len(target))
		default:
			in[name] = string(must(os.ReadFile(path)))
			sizes[name] = int64(len(in[name]))
		}
		return err
	}))
	u := gitcheckout.Upload{Epoch: epoch, Wants: func(string) bool { return true }, Size: func(p string) (int64, bool) { n, ok := sizes[p]; return n, ok }}
	for name, content := range must(must(gitcheckout.Open(t.Context(), dir)).GitFiles(t.Context(), u)) {
		in[name] = string(content)
	}
	return in
}

// An honest gavel run failed against a clone because of gavel's own .git. That .git must still hide nothing.
func TestTheSmallGitIsMadeAgainFromTheClone(t *testing.T) {
	longtest.Slow(t)
	top := t.TempDir()
	src, clone := filepath.Join(top, "src"), filepath.Join(top, "clone")
	sh(t, top, `git init -q src; cd src; mkdir sub; echo 1 >a; echo s >sub/s; ln -s a link; git add .; git commit -qm zero
		git commit -q --allow-empty -m one; git tag -a v1 -m v1
		git checkout -qb side HEAD~; echo b >b; git add .; git commit -qm side; git checkout -q -; git merge -q --no-edit side
		git init -q module; (cd module; echo m >m; git add .; git commit -qm m); git add module 2>/dev/null; git commit -qm module; git tag light
		git checkout -qb evil; echo evil >a; git commit -qam evil; git checkout -q -
		cp -a ../src ../clone; git clone -q --depth 1 "file://$PWD" ../shallow; cp -a module ../shallow/`)
	f, builds := newFarm(t), 0
	check := func(in files) *Report {
		builds++
		made := fmt.Sprint("app ", builds)
		f.Alone(once, task{In: in, Out: files{"app": made}, Change: func(a *action.Action) { a.Silo = made }})
		return Proof(f.prove(made), sum(made), Options{Checkout: must(OpenCheckout(t.Context(), clone)), Bar: lax})
	}
	want := func(name string, in files, verified bool, words string) {
		t.Helper()
		if r := check(in); r.Verified() != verified || !strings.Contains(r.Brief("app"), words) {
			t.Errorf("%s: want %t and %q:\n%s", name, verified, words, r.Brief("app"))
		}
	}
	honest := uploadOf(t, src, action.LaterInputEpoch)
	want("the top", honest, true, "a .git that matches your clone")
	want("a subdirectory", uploadOf(t, filepath.Join(src, "sub"), action.SourceDateEpoch), true, "a .git that matches your clone")
	want("a shallow clone", uploadOf(t, filepath.Join(top, "shallow"), action.LaterInputEpoch), true, "another part of the history")
	want("a file in it", with(honest, files{".git/hooks/x": "hidden"}), false, `".git/hooks/x"`)
	want("a setting", with(honest, files{".git/config": honest[".git/config"] + "[alias]\n"}), false, `".git/config"`)
	want("an index", with(honest, files{"module/.git/index": "hidden"}), false, `"module/.git/index"`)

	sh(t, src, "git checkout -q evil")
	foreign := files{}
	for name, content := range uploadOf(t, src, action.LaterInputEpoch) {
		if strings.HasPrefix(name, ".git/objects/") {
			foreign[name] = content
		}
	}
	want("objects of another branch", with(honest, foreign), false, `".git/objects/`)
	sh(t, src, "git checkout -q -; git tag v9")
	want("a false version", uploadOf(t, src, action.LaterInputEpoch), false, `".git/packed-refs"`)
	sh(t, clone, "git tag later; git tag -a v2 -m v2")
	want("tags from later", honest, true, "without your clone's tags later, v2")
	sh(t, clone, "git commit -q --allow-empty -m next")
	want("the next commit", honest, false, "another commit")
}
