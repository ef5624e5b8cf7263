//go:build linux

package upload

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	reapi "gavel/api/action"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/longtest"
	"gavel/verify/attest"
	"gavel/verify/gitsource"
)

// monorepo makes the repository origin. It has a submodule, and merges of branches that began before its tags.
const monorepo = `now=1700000000; git() { now=$((now+1)); GIT_COMMITTER_DATE="$now +0000" command git "$@"; }
	git init -q $format lib; cd lib; echo 1 >lib.c; git add .; git commit -qm one; git tag l1; cd ..
	git init -q $format -b main origin; cd origin; mkdir -p svc/deep other
	printf 'state\ntarget/\n*.o\n' >.gitignore; echo '*.bat text eol=crlf' >.gitattributes; printf 'a\r\n' >run.bat
	echo 1 >svc/in; echo 2 >svc/deep/in; echo 3 >other/in; echo true >svc/run; chmod +x svc/run; ln -s in svc/link; echo x >svc/kept.o
	git submodule -q add ../lib other/lib; git add .; git add -f svc/kept.o; git commit -qm one; git branch early
	empty() { for m; do git commit -qm $m --allow-empty; done; }
	empty a; git branch late; empty b; git tag -am v1 v1; empty c; git tag svc/v2; empty d; git tag light
	git checkout -q late; empty e; git merge -q --no-edit early; git checkout -q early; empty f; git merge -q --no-edit late~1
	git checkout -q main; git merge -q --no-edit early; git merge -q --no-edit late; empty g; cd ..
	`

func rootOf(t *testing.T, o Inputs) (action *reapi.Action, build, said string) {
	t.Helper()
	if o.Action == nil {
		o.Action = &reapi.Action{}
	}
	build, said, err := uploaded(t, o)
	if err != nil {
		t.Fatal(err)
	}
	return o.Action, build, said
}

func TestClonesAreOneInput(t *testing.T) {
	longtest.Slow(t)
	top := t.TempDir()
	script(t, top, monorepo+"git clone -q --recursive origin plain")
	want, _, _ := rootOf(t, Inputs{Dir: top + "/plain", Git: true})
	env := []attest.EnvVar{
		{Name: "GAVEL_GIT_DESCRIBE", Value: script(t, top+"/plain", "git describe --tags")},
		{Name: "SOURCE_DATE_EPOCH", Value: script(t, top+"/plain", "git log -1 --format=%ct")},
	}
	if !slices.Equal(want.Env, env) {
		t.Errorf("the variables are %v, want %v", want.Env, env)
	}
	wantBelow, _, _ := rootOf(t, Inputs{Dir: top + "/plain/svc", Git: true})
	for name, checkout := range map[string]string{
		"used": `git clone -q --recursive origin used; cd used; git checkout -qb mine; git gc -q; git config http.extraheader S3CRET
			mkdir target svc/empty; echo S3CRET | tee state svc/state target/a svc/deep/a.o; touch -d 2001-01-01 svc/kept.o`,
		"worktree": "git -C origin worktree add -q ../worktree; git -C worktree submodule -q update --init",
		"windows":  "git clone -q -c core.autocrlf=true -c core.symlinks=false origin windows; cd windows; git submodule -q update --init; git config core.filemode false; chmod +x svc/in; chmod -x svc/run",
		"shallow":  "git clone -q --depth 7 --recursive file://$PWD/origin shallow",
	} {
		script(t, top, checkout)
		if got, _, _ := rootOf(t, Inputs{Dir: top + "/" + name, Git: true}); got.InputRoot != want.InputRoot || !slices.Equal(got.Env, env) {
			t.Errorf("%s: the inputs differ, or the variables, which are %v", name, got.Env)
		}
		if got, _, _ := rootOf(t, Inputs{Dir: top + "/" + name + "/svc", Git: true}); got.InputRoot != wantBelow.InputRoot {
			t.Errorf("%s: the inputs of the subdirectory differ", name)
		}
	}
	own := []attest.EnvVar{{Name: "GAVEL_GIT_DESCRIBE", Value: "mine"}, {Name: "SOURCE_DATE_EPOCH", Value: "5"}}
	if got, _, _ := rootOf(t, Inputs{Dir: top + "/plain", Git: true, Action: &reapi.Action{Env: own}}); !slices.Equal(got.Env, own) {
		t.Errorf("the user's variables became %v", got.Env)
	}
}

// Git says the same of the small .git as of the clone's.
func TestGitDescribesTheSmallRepository(t *testing.T) {
	longtest.Slow(t)
	const ask = `git describe --dirty; git describe --tags --long; git describe --match 'v*'; git rev-parse HEAD; git log -1 --format='%H %ct %s'
		git status --short .; git ls-files --stage; `
	shared := t.TempDir()
	script(t, shared, monorepo)
	cases := map[string]struct{ format, change, dir, more string }{
		"clean":        {more: "git diff --exit-code; git -C other/lib describe --tags --dirty"},
		"sha256":       {format: "--object-format=sha256"},
		"changed":      {change: "echo 9 >svc/in; rm other/in; echo new >new; git mv svc/run svc/moved; echo 2 >other/lib/lib.c; git config status.renames false"},
		"subdirectory": {dir: "svc", more: "git describe --tags --match 'svc/*'"},
		"changed part": {dir: "svc", change: "echo 9 >svc/deep/in"},
		"new part":     {dir: "new", change: "mkdir new; echo 1 >new/in; git add new"},
		"kept back":    {change: "echo other/in >.gavelignore; git add .; git commit -qm ignore"},
		"sparse":       {change: "git sparse-checkout set other"},
		"on a tag":     {change: "git checkout -q v1"},
	}
	for _, name := range longtest.Some(t, 3, slices.Sorted(maps.Keys(cases))) {
		c := cases[name]
		t.Run(name, func(t *testing.T) {
			top, clone := t.TempDir(), "git clone -q --recursive "+shared+"/origin src"
			if c.format != "" {
				clone = "format=" + c.format + "; " + monorepo + "mv origin src"
			}
			script(t, top, clone+"; cd src; "+c.change)
			_, build, _ := rootOf(t, Inputs{Dir: top + "/src/" + c.dir, Git: true})
			if got, want := script(t, build, ask+c.more), script(t, top+"/src/"+c.dir, ask+c.more); got != want {
				t.Errorf("in the build git says\n%s\nand here\n%s", got, want)
			}
		})
	}
}

// In a build all files have one time. Git must still see a change that keeps a file's size.
func TestGitSeesChangesAmongFilesOfOneTime(t *testing.T) {
	longtest.Slow(t)
	dir := t.TempDir()
	script(t, dir, "git init -q; echo 1 >a; echo 1 >b; git add .; git commit -qm one; echo 2 >b")
	_, build, _ := rootOf(t, Inputs{Dir: dir, Git: true})
	if got := script(t, build, "find . -exec touch -d @315532800 {} +; git diff-index --name-only HEAD"); got != "b" {
		t.Errorf("changed are %q, want b", got)
	}
}

func TestWhatGitKnowsIsSaid(t *testing.T) {
	longtest.Slow(t)
	top := t.TempDir()
	script(t, top, monorepo+"git clone -q origin src; cd src; mkdir target target/empty none; echo 1 | tee state svc/a.o target/a svc/new")
	files.Write(t, top+"/src", map[string]string{"logo.png": lfsPointer + "\noid sha256:" + strings.Repeat("a", 64) + "\nsize 9\n"})
	warnings := []string{"pointers of Git LFS, so the build does not get their content: logo.png.", "submodules are empty: other/lib."}
	for _, c := range []struct {
		dir, ignore string
		git         bool
		says        []string
		has         string
	}{
		{says: append(warnings, "they are uploaded: state, svc/a.o, target/. --git"), has: ".git state target/a"},
		{git: true, says: append(warnings, "git ignores them: state, svc/a.o, target/\n"), has: ".git"},
		{dir: "svc", says: []string{"they are uploaded: a.o. --git"}, has: ".git"},
		{ignore: "state\ntarget/a", says: []string{"they are uploaded: svc/a.o. --git"}, has: ".git"},
		{git: true, ignore: "!/target\n.git", says: []string{"git ignores them: state, svc/a.o\n"}, has: "target/a"},
		{git: true, dir: "target", says: []string{"git tracks nothing in"}},
	} {
		files.Write(t, top+"/src", map[string]string{IgnoreName: c.ignore})
		_, build, said := rootOf(t, Inputs{Dir: top + "/src/" + c.dir, Git: c.git})
		for _, want := range c.says {
			if !strings.Contains(said, want) {
				t.Errorf("%+v: it says %q, want %q", c, said, want)
			}
		}
		has := slices.DeleteFunc([]string{".git", "state", "target/a"}, func(p string) bool { return !exists(build, p) })
		if got := strings.Join(has, " "); got != c.has {
			t.Errorf("%+v: the build has %q", c, got)
		}
	}
}

// A commit with a submodule was refused, and so was a subdirectory.
func TestSourceOfEveryCheckout(t *testing.T) {
	longtest.Slow(t)
	top := t.TempDir()
	commit := script(t, top, monorepo+`git clone -q origin bare-bones; git -C origin worktree add -q ../worktree
		git -C worktree submodule -q update --init; echo S3CRET >origin/state; git -C origin rev-parse HEAD`)
	url := "git+https://example.org/a.git@" + commit
	root, err := gitsource.Tree(t.Context(), top+"/origin", commit)
	if err != nil {
		t.Fatal(err)
	}
	described := attest.EnvVar{Name: "GAVEL_GIT_DESCRIBE", Value: script(t, top+"/origin", "git describe --tags")}
	for dir, workDir := range map[string]string{"worktree": "", "worktree/svc/deep": "svc/deep", "origin": ""} {
		a, build, _ := rootOf(t, Inputs{Dir: top + "/" + dir, Git: dir == "origin", Action: &reapi.Action{Source: url}})
		if _, err := os.Stat(build + "/other/lib/lib.c"); err != nil || a.InputRoot.Sum() != root.SHA256 || a.WorkDir != workDir || !slices.Contains(a.Env, described) {
			t.Errorf("%s: the action is %+v, %v", dir, a, err)
		}
	}
	script(t, top, "git -C worktree/other/lib commit -qm two --allow-empty; echo 2 >worktree/other/lib/lib.c")
	for dir, want := range map[string]string{"origin": "--git leaves out what git ignores", "bare-bones": "git submodule update --init", "worktree": "M other/lib"} {
		if _, _, err := uploaded(t, Inputs{Dir: top + "/" + dir, Action: &reapi.Action{Source: url}}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", dir, err, want)
		}
	}
}

// The variables are those of the source and not of HEAD, and a copy of the commit's files may lie in a checkout.
func TestSourceThatIsNotHead(t *testing.T) {
	longtest.Slow(t)
	dir := t.TempDir()
	commit := script(t, dir, `git init -q; echo 1 >in; git add .; GIT_COMMITTER_DATE='1700000000 +0000' git commit -qm one; git tag v1
		git commit -qm two --allow-empty; git rev-parse v1`)
	url := "git+https://example.org/a.git@" + commit
	top, _, _ := rootOf(t, Inputs{Dir: dir, Git: true, Action: &reapi.Action{Source: url}})
	if want := []attest.EnvVar{{Name: "GAVEL_GIT_DESCRIBE", Value: "v1"}, {Name: "SOURCE_DATE_EPOCH", Value: "1700000000"}}; !slices.Equal(top.Env, want) {
		t.Errorf("the variables are %v, want %v", top.Env, want)
	}
	script(t, dir, "mkdir copy; cp in copy")
	if a, _, _ := rootOf(t, Inputs{Dir: dir + "/copy", Action: &reapi.Action{Source: url}}); a.InputRoot != top.InputRoot || a.WorkDir != "" {
		t.Errorf("the action of the copy is %+v", a)
	}
}

// What git ignores in a submodule that it cannot read is unknown. Only an upload by git depends on that.
func TestUnreadableSubmodule(t *testing.T) {
	longtest.Slow(t)
	dir := t.TempDir()
	script(t, dir, `git init -q; git init -q lib; git -C lib commit -qm one --allow-empty; echo state >.gitignore; git add . 2>/dev/null
		echo 1 | tee state lib/in; rm -r lib/.git; echo 'gitdir: ../gone' >lib/.git`)
	if _, _, said := rootOf(t, Inputs{Dir: dir}); !strings.Contains(said, "they are uploaded: state. ") {
		t.Errorf("it says %q", said)
	}
	if _, _, err := uploaded(t, Inputs{Dir: dir, Git: true}); err == nil || !strings.Contains(err.Error(), "git cannot read") {
		t.Errorf("with Git: %v", err)
	}
}

// A build from a worktree was verified with the version "unknown".
func TestGitDescribesEveryUploadOfACheckout(t *testing.T) {
	longtest.Slow(t)
	top := t.TempDir()
	script(t, top, "git init -q main; cd main; mkdir part untracked; echo 1 >part/a; git add .; git commit -qm one; git tag v1; echo 1 >untracked/a; "+
		"git worktree add -q ../linked; git clone -q --shared . ../shared; git clone -q -c core.autocrlf=true . ../crlf")
	for _, dir := range []string{"main", "main/part", "linked", "shared", "crlf"} {
		_, build, _ := rootOf(t, Inputs{Dir: top + "/" + dir})
		if got := script(t, build, "git describe --tags --dirty"); got != "v1" {
			t.Errorf("%s: git describe says %q", dir, got)
		}
	}
	if _, build, _ := rootOf(t, Inputs{Dir: top + "/main/untracked"}); exists(build, ".git") {
		t.Error("a folder of which git tracks nothing got the commit of the repository around it")
	}
}
