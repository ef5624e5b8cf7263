//go:build linux

package commands_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
	"gavel/verify/diff"
)

func TestDiffOfTwoPaths(t *testing.T) {
	t.Setenv("GAVEL_FARM", "")
	t.Chdir(t.TempDir())
	for path, content := range map[string]string{
		"a/sub/log": "built 2026-01-02\n", "b/sub/log": "built 2026-01-09\n", "same": "built 2026-01-02\n",
	} {
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		args []string
		code int
		says string
	}{
		{[]string{"a", "b"}, client.ExitFailed, "sub/log (file, text, 17 bytes), byte 15"},
		{[]string{"a/sub/log", "b/sub/log"}, client.ExitFailed, "timestamp, line 1: 2026-01-02 / 2026-01-09"},
		{[]string{"a/sub/log", "same"}, client.ExitDone, "are equal"},
		{[]string{"a", "a"}, client.ExitDone, "are equal"},
		{[]string{"a", "same"}, client.ExitUsage, "Name two files or two directories"},
		{[]string{"a", "nothing"}, client.ExitUsage, "nothing: no such file"},
		{[]string{"a", "b", "--html", "missing/page.html"}, client.ExitUsage, "writing the page"},
		{[]string{}, client.ExitUsage, "BUILD, or A and B is missing"},
		{[]string{"a", "b", "c"}, client.ExitUsage, "too many"},
		{[]string{"abcd1234"}, client.ExitUsage, "no farm is named"},
		{[]string{"abcd1234", "--farm", "a"}, client.ExitNoFarm, "there is no farm in a"},
	} {
		code, out, stderr := farmtest.Call(t.Context(), append([]string{"diff"}, c.args...)...)
		if code != c.code || !strings.Contains(out+stderr, c.says) {
			t.Errorf("gavel diff %q: %d, want %d and %q:\n%s%s", c.args, code, c.code, c.says, out, stderr)
		}
	}
	code, out, stderr := farmtest.Call(t.Context(), "diff", "a", "b", "--json", "--html", "page.html")
	var answer struct {
		Same        bool
		Comparisons []struct {
			Causes      []diff.Cause
			Differences []struct{ Name string }
		}
	}
	if err := json.Unmarshal([]byte(out), &answer); err != nil || code != client.ExitFailed || answer.Same || answer.Comparisons[0].Causes[0] != diff.Timestamp || answer.Comparisons[0].Differences[0].Name != "sub/log" {
		t.Errorf("%d, %v: %s%s", code, err, out, stderr)
	}
	if page, err := os.ReadFile("page.html"); err != nil || !bytes.Contains(page, []byte("sub/log")) {
		t.Errorf("the page: %v\n%s", err, page)
	}
	t.Setenv("PATH", t.TempDir())
	if code, _, stderr := farmtest.Call(t.Context(), "diff", "a", "b", "--diffoscope"); code != client.ExitUsage || !strings.Contains(stderr, "apt-get install diffoscope") {
		t.Errorf("without diffoscope: %d %s", code, stderr)
	}
}

// A reader gave gavel diff the folder of gavel release, and did not learn that the folder has a proof.
func TestDiffPointsToTheProofOfAReleasesFolder(t *testing.T) {
	t.Setenv("GAVEL_FARM", "")
	t.Chdir(t.TempDir())
	files.Write(t, ".", map[string]string{"clone/app": "app", "plain/app": "app", "my release/app": "app", "my release/release.proof": ""})
	for _, command := range []string{"init", "add .", "commit -m first", "tag v1"} {
		files.GitIn(t, "clone", strings.Fields(command)...)
	}
	_, _, stderr := farmtest.Call(t.Context(), "diff", "my release", "--source", "clone")
	if !strings.Contains(stderr, "run `gavel verify 'my release'`") {
		t.Errorf("with a proof: %s", stderr)
	}
	if code, out, stderr := farmtest.Call(t.Context(), "diff", "plain", "--source", "clone"); code != client.ExitDone || strings.Contains(stderr, "gavel verify") {
		t.Errorf("without a proof: status %d\n%s%s", code, out, stderr)
	}
}

// As a shell's <(command) does, the two sides come through pipes.
func TestDiffOfPipes(t *testing.T) {
	t.Setenv("GAVEL_FARM", "")
	var paths []string
	for _, content := range []string{"built 2026-01-02\n", "built 2026-01-09\n"} {
		r, w, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		if _, err := w.WriteString(content); err != nil {
			t.Fatal(err)
		}
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
		paths = append(paths, fmt.Sprintf("/dev/fd/%d", r.Fd()))
	}
	if code, out, stderr := farmtest.Call(t.Context(), "diff", paths[0], paths[1]); code != client.ExitFailed || !strings.Contains(out, "timestamp, line 1") {
		t.Errorf("%d: %s%s", code, out, stderr)
	}
}
