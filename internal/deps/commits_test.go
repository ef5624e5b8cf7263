//go:build linux

package deps

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"gavel/internal/testkit/files"
)

// npm asks a host of repositories for an archive, and its cache must name that by a hash in npm's form.
func TestHostedCommit(t *testing.T) {
	dir := directory(t, map[string]string{"package.json": "{}"})
	for _, args := range []string{"init", "add .", "commit -m first"} {
		files.GitIn(t, dir, strings.Fields(args)...)
	}
	id := strings.TrimSpace(files.GitIn(t, dir, "rev-parse", "HEAD"))
	for name, value := range map[string]string{
		"GIT_ALLOW_PROTOCOL": "file", "GIT_CONFIG_COUNT": "1", "GIT_CONFIG_KEY_0": "url.file://" + dir + ".insteadOf", "GIT_CONFIG_VALUE_0": "https://github.com/a/b.git",
	} {
		t.Setenv(name, value)
	}
	s, err := bringText(t, "package-lock.json", `{"lockfileVersion": 3, "packages": {"node_modules/b": {"resolved": "git+ssh://git@github.com/a/b.git#`+id+`"}}}`)
	if err != nil {
		t.Fatal(err)
	}
	if all := fmt.Sprint(laidOut(t, s)); !strings.Contains(all, "/a/b/tar.gz/"+id+`","integrity":"sha256-`) || !strings.Contains(all, "package/package.json") {
		t.Errorf("the build gets %q", all)
	}
}

// Every kind of lock file can name a commit, and git clones it with its submodule from what the build gets.
func TestCommits(t *testing.T) {
	top := directory(t, map[string]string{"sub/s": "inner", "pad/p": "outer", "pad/.gitmodules": "[submodule \"s\"]\npath = s\nurl = ../sub\n"})
	git := func(dir string, args ...string) string {
		return strings.TrimSpace(files.GitIn(t, filepath.Join(top, dir), args...))
	}
	for _, dir := range []string{"sub", "pad"} {
		git(dir, "init")
		git(dir, "add", ".")
		git(dir, "commit", "-m", "first")
	}
	git("pad", "update-index", "--add", "--cacheinfo", "160000,"+git("sub", "rev-parse", "HEAD")+",s")
	git("pad", "commit", "-m", "second")
	id, address := git("pad", "rev-parse", "HEAD"), "file://"+top+"/pad"
	t.Setenv("GIT_ALLOW_PROTOCOL", "file")
	t.Setenv("CARGO_HOME", t.TempDir())
	fill := strings.NewReplacer("URL", address, "ID", id).Replace
	var first map[string]string
	for name, text := range map[string]string{
		"package-lock.json":    `{"lockfileVersion": 3, "packages": {"node_modules/pad": {"resolved": "git+URL#ID"}}}`,
		"yarn.lock":            "\"pad@git+URL\":\n  version \"1.0.0\"\n  resolved \"git+URL#ID\"\n",
		"pnpm-lock.yaml":       "lockfileVersion: '6.0'\npackages:\n  x:\n    name: pad\n    resolution: {type: git, repo: 'URL', commit: 'ID'}\n",
		"Cargo.lock":           "[[package]]\nname = 'pad'\nversion = '1.0.0'\nsource = 'git+URL?rev=ID#ID'\n",
		"uv.lock":              "version = 1\n[[package]]\nname = 'pad'\nsource = { git = 'URL#ID' }\n",
		"poetry.lock":          "[[package]]\nname = 'pad'\nsource = { type = 'git', url = 'URL', resolved_reference = 'ID' }\n[metadata]\nlock-version = '2.1'\n",
		"subprojects/pad.wrap": "[wrap-git]\nurl = URL\nrevision = ID\n",
	} {
		s, err := bringText(t, name, fill(text))
		if err != nil || len(s.Packages) != 2 {
			t.Fatal(name, s, err)
		}
		laid := laidOut(t, s)
		if name == "yarn.lock" && !strings.Contains(laid["project/"+name], "resolved \"git+file://"+Root+"/git/") {
			t.Errorf("Yarn would enter a directory that the build lacks: %q", laid["project/"+name])
		}
		maps.DeleteFunc(laid, func(p, _ string) bool { return !strings.HasPrefix(p, "git/") })
		if first == nil {
			first = laid
		} else if !maps.Equal(first, laid) {
			t.Errorf("%s gives other repositories for the same commit", name)
		}
	}
	if _, err := bringText(t, "pad.wrap", fill("[wrap-git]\nurl = URL\nrevision = ")+strings.Repeat("1", 40)); err == nil || !strings.Contains(err.Error(), "no such commit") {
		t.Errorf("a missing commit: %v", err)
	}
	if err := os.RemoveAll(top); err != nil {
		t.Fatal(err)
	}
	build := t.TempDir()
	first["git/config"] = strings.ReplaceAll(first["git/config"], Root, build)
	files.Write(t, build, first)
	clone := exec.CommandContext(t.Context(), "git", "clone", "--recurse-submodules", address, "clone")
	clone.Dir, clone.Env = build, []string{"PATH=" + os.Getenv("PATH"), "GIT_CONFIG_SYSTEM=" + build + "/git/config"}
	out, err := clone.CombinedOutput()
	if inner, _ := os.ReadFile(build + "/clone/s/s"); err != nil || string(inner) != "inner" {
		t.Errorf("git clone: %v\n%s", err, out)
	}
}
