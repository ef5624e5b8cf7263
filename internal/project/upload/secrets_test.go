//go:build linux

package upload

import (
	"bytes"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/api/action"
	"gavel/api/invitation"
	"gavel/internal/testkit/files"
	protocol "gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

const (
	secretKey   = "-----BEGIN RSA PRIVATE KEY-----\nS3CRET\n-----END RSA PRIVATE KEY-----\n"
	testKey     = "-----BEGIN RSA PRIVATE KEY-----\nMIIE\n-----END RSA PRIVATE KEY-----\n"
	authorities = "-----BEGIN CERTIFICATE-----\nMIIE\n-----END CERTIFICATE-----\n"
)

// withSecrets makes a directory, and returns which of its files must be sent.
func withSecrets(t *testing.T, clone bool) (dir string, sent map[string]bool) {
	dir = t.TempDir()
	home := map[string]string{
		".env": "TOKEN=S3CRET", ".env.local": "S3CRET", "src/web/.env": "A=S3CRET", "src/tls.pem": secretKey, "root/.ssh/id_rsa": secretKey,
		".npmrc": "_authToken=S3CRET", ".netrc": "machine a password S3CRET", "settings/mine": "A=S3CRET", "lib/.env.local": "A=S3CRET",
		"user.bazelrc":       `build --remote_header=authorization="Bearer gaveltoken1_` + strings.Repeat("a", 128) + `"`,
		"worker/data-format": "14", "worker/journal.db": "", "worker/cache/input": "S3CRET",
	}
	goes := map[string]string{
		IgnoreName: "!*\n!src/\n!/src\n!*.pem\n!/asked/.env\n", "asked/.env": "A=1", ".env.example": "A=1", "etc/ssl/certs/ca.pem": authorities, "lib/test.key": testKey,
	}
	if clone {
		goes["test/.env"] = "A=1"
	}
	files.Write(t, dir, home)
	files.Write(t, dir, goes)
	if err := os.Symlink("mine", filepath.Join(dir, "settings/.env")); err != nil {
		t.Fatal(err)
	}
	files.GitIn(t, dir+"/lib", "init", "-q")
	files.GitIn(t, dir+"/lib", "add", "test.key")
	if clone {
		files.GitIn(t, dir, "init", "-q")
		files.GitIn(t, dir, "add", "test/.env", "settings/.env")
	}
	sent = map[string]bool{}
	for p := range home {
		sent[p] = false
	}
	for p := range goes {
		sent[p] = true
	}
	return dir, sent
}

// An ignored .env went to every worker, with a warning that came too late.
func TestUntrackedSecretsStayAtHome(t *testing.T) {
	for _, clone := range []bool{false, true} {
		dir, sent := withSecrets(t, clone)
		for _, byGit := range []bool{false, true} {
			build, said, err := uploaded(t, Inputs{Dir: dir, Git: byGit})
			if err != nil {
				t.Fatal(err)
			}
			for p, want := range sent {
				if exists(build, p) != want {
					t.Errorf("clone %v, Git %v: %s is uploaded: %v", clone, byGit, p, !want)
				}
			}
			if !strings.Contains(said, ".env, .env.local, .netrc, .npmrc and 6 more (secrets") || !strings.Contains(said, ": !/.env\n") || strings.Contains(said, "warning") {
				t.Errorf("clone %v, Git %v: it says %q", clone, byGit, said)
			}
		}
	}
}

// Every customer could read a .env in the folder of gavel image add.
func TestUntrackedSecretsStayOutOfImages(t *testing.T) {
	for _, clone := range []bool{false, true} {
		dir, sent := withSecrets(t, clone)
		var said bytes.Buffer
		instead, done, err := (&Observer{Say: files.SayTo(&said)}).SelectImage(t.Context(), dir)
		if err != nil {
			t.Fatal(err)
		}
		done()
		sent[IgnoreName], sent["lib/.git"] = false, false
		for p, want := range sent {
			if strings.HasPrefix(p, "worker/") {
				p = "worker"
			}
			if _, out := instead[p]; out == want {
				t.Errorf("clone %v: %s is in the image: %v", clone, p, !want)
			}
		}
		if !strings.Contains(said.String(), "worker (a farm's directory); .env, ") {
			t.Errorf("clone %v: it says %q", clone, said.String())
		}
	}
}

func symlinks(t *testing.T, dir string, targets map[string]string) {
	t.Helper()
	for link, target := range targets {
		if err := os.Symlink(target, filepath.Join(dir, link)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestAnAbsoluteLinkInAnImageMarksItsTargetAsSecret(t *testing.T) {
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"etc/a": "A=1", "etc/b": "A=1", "etc/c": "A=1", "etc/d": "A=1", "etc/config.json": `{"auth":"x"}`, "etc/open": "A=1"})
	symlinks(t, dir, map[string]string{
		".env": "/etc/a", ".env.chain": "current", "current": "/etc/b", ".env.through": "settings/c", "settings": "/etc", ".env.above": "../../etc/d",
		".docker": "/etc", ".env.loop": "/.env.loop", ".env.dead": "/etc/none", ".env.root": "/", "open": "/etc/open",
	})
	instead, done, err := new(Observer).SelectImage(t.Context(), dir)
	if err != nil {
		t.Fatal(err)
	}
	done()
	if got := slices.Sorted(maps.Keys(instead)); !slices.Equal(got, []string{IgnoreName, "etc/a", "etc/b", "etc/c", "etc/config.json", "etc/d"}) {
		t.Errorf("%q stay at home", got)
	}
}

func TestALinkToADirectoryMarksTheSecretsInIt(t *testing.T) {
	for ignore, sent := range map[string]bool{"": false, "!/.docker/config.json": true, "!/settings/config.json": true} {
		dir := t.TempDir()
		files.Write(t, dir, map[string]string{"settings/config.json": `{"auth":"x"}`, "settings/other.json": `{"auth":"x"}`, IgnoreName: ignore})
		symlinks(t, dir, map[string]string{".docker": "settings"})
		build, said, err := uploaded(t, Inputs{Dir: dir})
		if err != nil || exists(build, "settings/config.json") != sent || !exists(build, "settings/other.json") {
			t.Errorf("with %q, want the secret sent: %v. It says %q (%v)", ignore, sent, said, err)
		}
	}
}

// Everybody who may submit builds can read an image.
func TestAFarmIsNoImage(t *testing.T) {
	farm := NewFarmFiles(t, filepath.Join(t.TempDir(), "farm"))
	for _, dir := range []string{string(farm), farm.Keys()} {
		if _, _, err := new(Observer).SelectImage(t.Context(), dir); err == nil || !strings.Contains(err.Error(), "a farm's directory") {
			t.Errorf("%s: %v", dir, err)
		}
	}
}

// A link to a file below /usr becomes a copy, and a container often has its project there.
func TestALinkCopiesNoSecret(t *testing.T) {
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{".env": "A=1", "settings": "A=1", "key": secretKey})
	for _, c := range []struct {
		link, target string
		want         bool
	}{{"a", ".env", true}, {".env", "settings", true}, {"a.c", "key", true}, {"a", "settings", false}} {
		if got := isSecretFile(c.link, filepath.Join(dir, c.target)); got != c.want {
			t.Errorf("%s -> %s: secret %v", c.link, c.target, got)
		}
	}
}

// The selection once walked an image with os.DirFS, which refuses a directory whose name is not UTF-8.
func TestAnImageMayHaveADirectoryWithALatin1Name(t *testing.T) {
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"caf\xe9/.env": "A=1", "caf\xe9/menu": "tea"})
	instead, done, err := new(Observer).SelectImage(t.Context(), dir)
	if err != nil {
		t.Fatal(err)
	}
	done()
	if got := slices.Sorted(maps.Keys(instead)); !slices.Equal(got, []string{IgnoreName, "caf\xe9/.env"}) {
		t.Errorf("%q stay at home", got)
	}
}

// A user.bazelrc with a token went to the workers.
func TestAnUntrackedFileWithAGavelCredentialStaysAtHome(t *testing.T) {
	v, err := invitation.New(protocol.JoinInvitation{Role: escrow.Worker}, []string{"127.0.0.1:1"}, func(m []byte) ([]byte, error) { return m, nil })
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	home := map[string]string{
		"user.bazelrc":      "Bearer gaveltoken1_" + strings.Repeat("a", 128),
		"example.sh":        "export GAVEL_KEY=gavelkey1_" + strings.Repeat("A-_", 45),
		"vendor/a/notes.md": "gavel up --join " + v.Text(),
	}
	files.Write(t, dir, home)
	build, said, err := uploaded(t, Inputs{Dir: dir})
	for p := range home {
		if err != nil || exists(build, p) || !strings.Contains(said, p) {
			t.Errorf("%s is uploaded or not named (%v): %s", p, err, said)
		}
	}
}

// A failed build that read ./.env was advised to send .ENV.
func TestMissedBeginsWithTheFilesThatTheCommandNames(t *testing.T) {
	for script, want := range map[string]string{". ./.env": ".env", "cat web/.env": "web/.env", "cat .env.local": ".env.local", "cd z; cat id_rsa": "z/id_rsa", "make": ".ENV"} {
		o := Inputs{Action: &action.Action{Argv: []string{"sh", "-c", script}}, stayedHome: []string{".ENV", "a/.env", ".env", ".env.local", "web/.env", "z/id_rsa"}}
		if got := o.Missed(); !strings.Contains(got, "did not get "+want+",") || !strings.HasSuffix(got, "!/"+want) {
			t.Errorf("%s: %s", script, got)
		}
	}
}
