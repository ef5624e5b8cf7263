//go:build linux

package commands_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/proof/headline"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/machineneeds"
	"gavel/verify/dossier"
)

// A folder that gavel release of an earlier release wrote is checked and rebuilt by every later one, with neither a farm
// nor a registry. testdata/released/make-folders makes the archives.
func TestReleasedFolders(t *testing.T) {
	archives, err := filepath.Glob("../../../testdata/released/folders/*.tar.xz")
	if err != nil || len(archives) == 0 {
		t.Fatalf("testdata/released/folders has no archive (%v)", err)
	}
	t.Setenv("GOPROXY", "off")
	t.Setenv("GOMODCACHE", t.TempDir())
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	for _, archive := range archives {
		t.Run(strings.TrimSuffix(filepath.Base(archive), ".tar.xz"), func(t *testing.T) {
			dir := t.TempDir()
			farmtest.Extract(t, archive, dir)
			files.GitIn(t, dir, "clone", "-q", "app.git")
			gavel := func(t *testing.T, command, file, tag string, want int, says string) {
				t.Helper()
				code, stdout, stderr := farmtest.Call(t.Context(), command, filepath.Join(dir, file), "--release", tag, "--source", filepath.Join(dir, "app"))
				if code != want || !strings.Contains(stdout+stderr, says) {
					t.Errorf("gavel %s %s --release %s: exit status %d, want %d and %q: %s%s", command, file, tag, code, want, says, stdout, stderr)
				}
			}
			// A trial farm has made each folder, and the archive does not have its directory.
			gavel(t, "verify", "own", "own", client.ExitUnverified, dossier.AllowTrialVariable+"=1")
			t.Setenv(dossier.AllowTrialVariable, "1")
			gavel(t, "verify", "own", "own", client.ExitDone, "is the whole release of tag own")
			gavel(t, "verify", "image", "image", client.ExitDone, "is the whole release of tag image")
			for _, file := range []string{"own/hello", "own/doc/page", "image/hello"} { // as a reader without a clone
				tag, _, _ := strings.Cut(file, "/")
				verify := []string{"verify", filepath.Join(dir, file), "--proof", filepath.Join(dir, tag, "release.proof")}
				if code, stdout, stderr := farmtest.Call(t.Context(), verify...); code != client.ExitUnverified || !strings.HasPrefix(stdout, headline.Unnamed.Refusal()) {
					t.Errorf("gavel verify %s --proof: exit status %d: %s%s", file, code, stdout, stderr)
				}
				if code, stdout, stderr := farmtest.Call(t.Context(), append(verify, "--cluster", farmOf(t, filepath.Join(dir, "app"), tag))...); code != client.ExitDone || !strings.HasPrefix(stdout, "verified, but ") {
					t.Errorf("gavel verify %s --proof --cluster: exit status %d: %s%s", file, code, stdout, stderr)
				}
			}
			gavel(t, "verify", "own/hello", "own", client.ExitDone, "is from tag own")
			gavel(t, "verify", "own/doc/page", "own", client.ExitDone, "is from tag own")
			gavel(t, "verify", "image/hello", "image", client.ExitDone, "is from tag image")
			gavel(t, "verify", "image/hello", "own", client.ExitFailed, "the proof is for the tag")
			if err := os.WriteFile(filepath.Join(dir, "own/other"), []byte("other\n"), 0o644); err != nil {
				t.Fatal(err)
			}
			gavel(t, "verify", "own/other", "own", client.ExitFailed, "no released job of own made the file")
			gavel(t, "verify", "own", "own", client.ExitFailed, `"other" is not part of the release`)
			t.Run("rebuild", func(t *testing.T) {
				machineneeds.Namespaces(t)
				gavel(t, "rebuild", "own/hello", "own", client.ExitDone, "this machine built the same bytes")
			})
		})
	}
}

// farmOf returns the id of the farm that the commit of a tag names.
func farmOf(t *testing.T, clone, tag string) string {
	t.Helper()
	found := regexp.MustCompile(`(?m)^farm = "(\w{64})"`).FindStringSubmatch(files.GitIn(t, clone, "show", tag+":gavel.toml"))
	if found == nil {
		t.Fatalf("the gavel.toml of tag %s names no farm", tag)
	}
	return found[1]
}
