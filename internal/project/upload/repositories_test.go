//go:build linux

package upload

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"gavel/internal/testkit/files"
	"gavel/internal/testkit/longtest"
)

// privateHistory defines the shell function hide, which puts S3CRET into each private place of the clone in the current
// directory. The clone's history has the file old, which only a build with the history can read.
const privateHistory = `drop() { echo S3CRET $1 >dropped; git add dropped; git commit -qm "S3CRET $1"; eval "$2"; git reset -q --hard HEAD~1; }
	hide() {
		drop packed; drop original 'git update-ref refs/original/refs/heads/main HEAD'; drop pull 'git update-ref refs/pull/1/head HEAD'
		echo S3CRET stashed >aside; git add aside; git stash -q; git notes add -fm S3CRET; git gc -q; drop loose
		echo S3CRET staged >staged; git add staged; git rm -qf staged
		git config http.extraheader S3CRET; git config user.name S3CRET; mkdir -p "$(git rev-parse --git-path hooks)"; echo S3CRET >"$(git rev-parse --git-path hooks)/pre-push"
	}
	git init -q -b main origin; cd origin; mkdir part; echo 1 >part/in; echo earlier >old; git add .; git commit -qm one; git tag -am v1 v1
	git rm -q old; git commit -qm two; cd ..
	`

// gavel submit uploaded all of .git/objects, so workers read the stash and commits that were reset away.
func TestNoUploadHasPrivateHistory(t *testing.T) {
	longtest.Slow(t)
	cases := map[string]struct{ setup, dir, gitDir string }{
		"clone":     {"git clone -q origin src; cd src; hide", "src", ".git"},
		"subfolder": {"git clone -q origin src; cd src; hide", "src/part", ".git"},
		"worktree":  {"git -C origin worktree add -q ../src; cd src; hide", "src", ".git"},
		"borrowed":  {"(cd origin; hide); git clone -q --shared origin src", "src", ".git"},
		"link":      {"git clone -q origin src; cd src; hide; mv .git meta; ln -s meta .git", "src", ".git"},
		"no clone":  {"git clone -q origin src/lib; cd src/lib; hide", "src", "lib/.git"},
		"nested":    {"git init -q src; git clone -q origin src/lib; cd src/lib; hide", "src", "lib/.git"},
		"ignored":   {"git init -q src; echo deps >src/.gitignore; git clone -q origin src/deps/lib; cd src/deps/lib; hide", "src", "deps/lib/.git"},
		"submodule": {"git init -q src; cd src; git submodule -q add ../origin lib; git commit -qm lib; cd lib; hide", "src", "lib/.git"},
		"bare":      {"(cd origin; hide); mkdir src; cp -r origin/.git src/mirror; git -C src/mirror config core.bare true", "src", "mirror"},
	}
	for _, name := range longtest.Some(t, 3, slices.Sorted(maps.Keys(cases))) {
		c := cases[name]
		t.Run(name, func(t *testing.T) {
			top := t.TempDir()
			script(t, top, privateHistory+c.setup)
			git := "git --git-dir=" + c.gitDir
			objects := git + " cat-file --batch-all-objects --batch; " + git + " for-each-ref"
			if here := script(t, top+"/"+strings.TrimSuffix(c.dir, "/part"), objects); !strings.Contains(here, "S3CRET stashed") || !strings.Contains(here, "S3CRET loose") {
				t.Fatal("the search does not find the secrets in the clone")
			}
			for ignore, history := range map[string]bool{"!*\n!/deps\n": false, "!/deps\n!/" + c.gitDir + "\n": true, "!/deps\n!/" + c.gitDir + "/\n": true} {
				files.Write(t, top+"/"+c.dir, map[string]string{IgnoreName: ignore})
				for _, byGit := range []bool{false, true} {
					_, build, said := rootOf(t, Inputs{Dir: top + "/" + c.dir, Git: byGit})
					if name == "bare" && !history {
						if exists(build, c.gitDir) || !strings.Contains(said, "!/mirror") {
							t.Errorf("the bare repository was uploaded, or not named: %q", said)
						}
						continue
					}
					got := script(t, build, objects+"; "+git+" describe")
					if strings.Contains(got, "S3CRET") || strings.Contains(got, "refs/stash") || strings.Contains(got, "earlier") != history || !strings.Contains(got, "\nv1-1-g") {
						t.Errorf("with %q and Git %v the build reads %q", ignore, byGit, got)
					}
				}
			}
		})
	}
}

func TestAGitDirectoryIsNoSourceDirectory(t *testing.T) {
	longtest.Slow(t)
	top := t.TempDir()
	script(t, top, "git init -q --bare mirror")
	if _, _, err := uploaded(t, Inputs{Dir: top + "/mirror"}); err == nil || !strings.Contains(err.Error(), "is a git directory") {
		t.Errorf("got %v", err)
	}
}

func TestAnUnreadableHistoryIsRefusedOnlyOnRequest(t *testing.T) {
	longtest.Slow(t)
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{".git/config": unknown})
	if _, build, said := rootOf(t, Inputs{Dir: dir}); exists(build, ".git") || !strings.Contains(said, ".git (git cannot read this") {
		t.Errorf("it says %q", said)
	}
	files.Write(t, dir, map[string]string{IgnoreName: "!/.git"})
	if _, _, err := uploaded(t, Inputs{Dir: dir}); err == nil || !strings.Contains(err.Error(), "git cannot read it") {
		t.Errorf("got %v", err)
	}
}
