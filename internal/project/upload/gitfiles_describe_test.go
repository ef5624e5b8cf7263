//go:build linux

package upload

import (
	"os/exec"
	"strings"
	"testing"

	reapi "gavel/api/action"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/longtest"
)

// script runs commands in dir, with a git that has none of this machine's settings.
func script(t *testing.T, dir, text string) string {
	t.Helper()
	c := exec.CommandContext(t.Context(), "sh", "-ec", text)
	c.Dir, c.Env = dir, append(c.Environ(), "GIT_CONFIG_GLOBAL=/dev/null", "GIT_CONFIG_NOSYSTEM=1", "GIT_ALLOW_PROTOCOL=file",
		"GIT_AUTHOR_NAME=a", "GIT_AUTHOR_EMAIL=a@example.org", "GIT_COMMITTER_NAME=a", "GIT_COMMITTER_EMAIL=a@example.org")
	out, err := c.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", text, err, out)
	}
	return strings.TrimSpace(string(out))
}

// With the history, git says the same in the build as here, for each kind of checkout.
func TestGitDescribesTheUpload(t *testing.T) {
	longtest.Slow(t)
	const origin = `git init -q $format origin; cd origin; echo 1 >in; printf '[alias]\nst = status\n' >.gitconfig
		git init -q --bare --template= fixture; echo x >fixture/refs/x; echo x >fixture/objects/x; git -C fixture config tool.key mine
		echo '!.git' >.gavelignore; git add .; git commit -qm one; git tag -am v1 v1; git commit -qm two --allow-empty; git tag light; cd ..; `
	for name, checkout := range map[string]string{
		"clone":     "git clone -q origin src; git -C src fetch -q",
		"changed":   "git clone -q origin src; echo 2 >src/in",
		"sha256":    "git clone -q origin src",
		"shallow":   "git clone -q --depth 2 file://$PWD/origin src",
		"settings":  "git clone -q -c core.autocrlf=true -c core.filemode=false -c include.path=../.gitconfig origin src; chmod +x src/in",
		"sparse":    "git clone -q origin src; git -C src sparse-checkout set none",
		"apart":     "git clone -q origin src; cd src; git init -q --separate-git-dir meta; echo meta >>meta/info/exclude",
		"submodule": "git clone -q origin src; cd src; git submodule -q add ../origin a/lib; git commit -qm lib; git -C a/lib remote set-url origin " + secretURL,
	} {
		t.Run(name, func(t *testing.T) {
			top, format := t.TempDir(), ""
			if name == "sha256" {
				format = "format=--object-format=sha256; "
			}
			script(t, top, format+origin+checkout)
			script(t, top+"/src", "git remote set-url origin "+secretURL+"; git config http.extraheader S3CRET; git update-ref -m 'pull "+secretURL+"' refs/heads/x HEAD")
			const ask = "git describe --dirty; git describe --tags --long; git status --porcelain; git log --oneline; git branch; git rev-parse origin/HEAD; git diff --stat; git fsck"
			want := script(t, top+"/src", ask)
			build, _, err := uploaded(t, Inputs{Dir: top + "/src"})
			if err != nil {
				t.Fatal(err)
			}
			script(t, top, "rm -rf src origin")
			if got := script(t, build, ask); got != want {
				t.Errorf("in the build git says\n%s\nand here\n%s", got, want)
			}
		})
	}
}

// Credentials that are committed cannot be kept back, because the history has them.
func TestCommittedGitCredentials(t *testing.T) {
	longtest.Slow(t)
	dir := t.TempDir()
	const madeUp = "[submodule \"a\"]\n\turl = https://me:made-up@example.org/a\n"
	files.Write(t, dir, map[string]string{".gitmodules": madeUp})
	commit := script(t, dir, "git init -q; git add .; git commit -qm one; git rev-parse HEAD")
	for _, source := range []string{"", "git+https://example.org/a.git@" + commit} {
		if _, _, err := uploaded(t, Inputs{Dir: dir, Action: &reapi.Action{Source: source}}); err == nil || !strings.Contains(err.Error(), " in .gitmodules") {
			t.Errorf("source %q: %v", source, err)
		}
	}
	// The line allows the committed text alone. A pull request could write the line for .git/config.
	files.Write(t, dir, map[string]string{IgnoreName: "!/.gitmodules\n!/.git/config\n"})
	script(t, dir, "git config http.extraheader S3CRET")
	for text, want := range map[string]string{madeUp: "me:made-up@", strings.Replace(madeUp, "made-up", "S3CRET", 1): "https://example.org/a"} {
		files.Write(t, dir, map[string]string{".gitmodules": text})
		build, _, err := uploaded(t, Inputs{Dir: dir})
		if err != nil {
			t.Fatal(err)
		}
		if got := script(t, build, "cat .gitmodules"); !strings.Contains(got, want) {
			t.Errorf("the build gets %q, want %q", got, want)
		}
	}
}
