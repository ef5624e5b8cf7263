//go:build linux

package upload

import (
	"bytes"
	"context"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	reapi "gavel/api/action"
	"gavel/cas"
	"gavel/cas/disk"
	"gavel/cas/tree"
	"gavel/internal/testkit/files"
)

// watchedStore fails a test if a blob has the word S3CRET.
type watchedStore struct {
	cas.InProcess
	t *testing.T
}

func (w watchedStore) Upload(ctx context.Context, blobs []cas.Blob, done func(cas.Digest)) error {
	for _, b := range blobs {
		r, err := b.Open()
		if err != nil {
			return err
		}
		content, err := io.ReadAll(r)
		r.Close()
		if err != nil || bytes.Contains(content, []byte("S3CRET")) {
			w.t.Errorf("uploaded: %q, %v", content, err)
		}
	}
	return w.InProcess.Upload(ctx, blobs, done)
}

// uploaded uploads o, and returns a directory with the files that a build gets, and the messages.
func uploaded(t *testing.T, o Inputs) (build, said string, err error) {
	t.Helper()
	local, err := disk.Open(t.TempDir(), disk.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer local.Close()
	store := watchedStore{cas.InProcess{Store: local}, t}
	var out bytes.Buffer
	o.Say = files.SayTo(&out)
	if o.Action == nil {
		o.Action = &reapi.Action{}
	}
	if _, err := o.Upload(t.Context(), store); err != nil {
		return "", "", err
	}
	build = filepath.Join(t.TempDir(), "build")
	loaded, err := tree.Load(t.Context(), store, o.Action.InputRoot, tree.Limits{})
	var entries []tree.Entry
	if err == nil {
		err = loaded.Walk(func(e tree.Entry) error { entries = append(entries, e); return nil })
	}
	if err == nil {
		slices.SortFunc(entries, func(a, b tree.Entry) int { return strings.Compare(a.Path, b.Path) })
		err = tree.Download(t.Context(), store, entries, build, tree.Options{})
	}
	if err != nil {
		t.Fatal(err)
	}
	return build, out.String(), nil
}

const (
	onMain    = "ref: refs/heads/main\n"
	secretURL = "https://me:S3CRET@example.org/a.git"
	remote    = "[remote \"origin\"]\n\turl = " + secretURL + "\n"
	// unknown has a credential that no pattern recognises.
	unknown = "[tool]\n\tsesame = S3CRET\n"
)

// The examples for GitHub uploaded the job's token, which the checkout leaves in .git/config.
func TestGitCredentialsAreNeverInputs(t *testing.T) {
	above := t.TempDir()
	dir := filepath.Join(above, "src")
	files.Write(t, above, map[string]string{".git/config": "[include]\npath = ../src/for-above\n"})
	kept := map[string]string{"main.c": "source", "app.ini": "[http]\npassword = theirs\n", "config": "mine"}
	changed := map[string][2]string{
		".gitmodules": {"[submodule \"a\"]\nurl = https://S3CRET@example.org/a\n", "[submodule \"a\"]\n\turl = https://example.org/a\n"},
	}
	gone := map[string]string{
		".git/config": remote + unknown + "[include]\npath = ../ci/first\n[includeIf \"gitdir:/x/\"]\npath = " + dir + "/second\n[credential]\nhelper = store --file=ci/store\n",
		"mirror/HEAD": onMain, "mirror/objects/x": "S3CRET", "mirror/config": remote, "nested/.git/config": unknown, "apart/.git": "gitdir: /S3CRET\n",
		"ci/first": unknown + "[core]\nabbrev = 12\n[include]\npath = third\n", "second": unknown, "ci/third": unknown + "[include]\npath = third\n",
		"ci/store": "S3CRET", "for-above": unknown, "behind-link": unknown, ".git/hooks/pre-push": "S3CRET",
		"broken/.git/config": "[core\nS3CRET\n[include]\npath = ../more", "broken/more": unknown,
		"home/.git-credentials": "https://S3CRET@example.org\n", "saved": remote,
		"passwords": secretURL + "\n", "home/.gitconfig": "[github]\ntoken = S3CRET\n", "other/.gitconfig": "S3CRET?",
	}
	all := maps.Clone(kept)
	maps.Copy(all, gone)
	for p, c := range changed {
		all[p], kept[p] = c[0], c[1]
	}
	files.Write(t, dir, all)
	files.Write(t, dir, map[string]string{"linked/.git/HEAD": onMain})
	if err := os.Symlink("../../behind-link", filepath.Join(dir, "linked/.git/config")); err != nil {
		t.Fatal(err)
	}
	build, said, err := uploaded(t, Inputs{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	for p, before := range all {
		want, wanted := kept[p]
		if got, err := os.ReadFile(filepath.Join(build, p)); string(got) != want || (err == nil) != wanted {
			t.Errorf("the build's %s: %q, %v, want %q", p, got, err, want)
		}
		if now, err := os.ReadFile(filepath.Join(dir, p)); err != nil || string(now) != before {
			t.Errorf("the user's %s was changed: %q, %v", p, now, err)
		}
	}
	for _, want := range []string{"stay on this machine: .gitmodules, ", "other/.gitconfig (gavel cannot read", "mirror (git repositories without", "not uploaded: ", "(git cannot read this"} {
		if !strings.Contains(said, want) || strings.Contains(said, "S3CRET") || strings.Contains(said, "warning") {
			t.Errorf("it says %q, want %q", said, want)
		}
	}
}

// A directory that must be uploaded unchanged is refused, and so is a token in --source.
func TestGitCredentialsAreRefusedWhereNothingMayChange(t *testing.T) {
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"src/.git/config": remote})
	if _, _, err := uploaded(t, Inputs{Dir: dir, Whole: true}); err == nil || !strings.Contains(err.Error(), "credentials for git in src/.git/config") {
		t.Errorf("a whole directory: %v", err)
	}
	source := "git+https://" + strings.Repeat("S3CRET", 4) + "@example.org/a.git@" + strings.Repeat("ab", 20)
	if _, _, err := uploaded(t, Inputs{Dir: dir, Action: &reapi.Action{Source: source}}); err == nil || !strings.Contains(err.Error(), "has a token") {
		t.Errorf("--source: %v", err)
	}
}
