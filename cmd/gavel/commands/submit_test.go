//go:build linux

package commands_test

import (
	"encoding/json"
	"os"
	"runtime"
	"strings"
	"testing"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
)

// "make all" once ended with status 127 and nothing said why.
func TestCommandInOneWord(t *testing.T) {
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"my build.sh": ""})
	for command, want := range map[string]string{
		"make all": "did you mean -- make all?", " make": "", "cd src && make": "-- sh -c '…'?", "CC=gcc make": "-- sh -c '…'?", "my build.sh": "", "./my build.sh": "", "make": "",
	} {
		if got := client.OneWord(dir, []string{command, "x"}); !strings.HasSuffix(got, want) || (got == "") != (want == "") {
			t.Errorf("%q: it says %q, want %q", command, got, want)
		}
	}
	code, _, stderr := farmtest.Call(t.Context(), "submit", "--farm", dir+"/none", "--output", "a", dir, "--", "make all")
	if code != client.ExitUsage || !strings.Contains(stderr, "did you mean -- make all?") {
		t.Errorf("before it is submitted: exit status %d: %s", code, stderr)
	}
	r := &client.Report{Command: []string{"make all"}}
	r.Tell(&gavelv1.Build{Delivered: true, Status: "exited", ExitCode: 127})
	if text := r.Reason; !strings.Contains(text, "did you mean -- make all?") {
		t.Errorf("once it failed: %s", text)
	}
}

// "--vary hostname DIR" once took hostname for the directory.
func TestVaryTakesItsValueAfterEquals(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.MkdirAll("clock", 0o755); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		args []string
		says string
	}{
		{[]string{"--vary", "hostname", "clock", "--", "make"}, "write --vary=hostname"},
		{[]string{"--vary", "hostname,uid", "--", "make"}, "write --vary=hostname,uid"},
		{[]string{"--vary", "clock", ".", "--", "make"}, "write --vary=clock"},
		{[]string{"--vary", "hostnam", ".", "--", "make"}, `"hostnam" cannot be varied`},
		{[]string{"--vary", "clock", "--", "make"}, "no farm"},
		{[]string{"--vary=hostname", "clock", "--", "make"}, "no farm"},
		{[]string{"--vary", ".", "--", "make"}, "no farm"},
	} {
		if _, _, stderr := farmtest.Call(t.Context(), append([]string{"submit", "--farm", "nowhere", "--output", "out"}, c.args...)...); !strings.Contains(stderr, c.says) {
			t.Errorf("%q: it says %q, want %q", c.args, stderr, c.says)
		}
	}
}

func TestVersion(t *testing.T) {
	_, long, _ := farmtest.Call(t.Context(), "version")
	code, short, stderr := farmtest.Call(t.Context(), "--version")
	if code != client.ExitDone || short != long || !strings.HasPrefix(short, "gavel ") || !strings.Contains(short, runtime.Version()) {
		t.Errorf("exit status %d: %q and %q, %s", code, short, long, stderr)
	}
	if _, out, _ := farmtest.Call(t.Context(), "version", "--json"); !strings.Contains(out, `"go":"go`) {
		t.Errorf("as JSON: %s", out)
	}
}

// Without a farm init says the same, and a directory that shows nothing is refused.
func TestInitWithoutFarm(t *testing.T) {
	t.Setenv("GAVEL_FARM", "")
	t.Chdir(t.TempDir())
	code, out, stderr := farmtest.Call(t.Context(), "init")
	if code != client.ExitUsage || out != "" || !strings.Contains(stderr, "there is none of the files go.mod") {
		t.Errorf("of nothing: exit status %d: %q, %s", code, out, stderr)
	}
	files.Write(t, ".", map[string]string{"build.sh": "echo x >it\\'s\n"})
	want := "gavel submit --output \"it's\" . -- sh build.sh\n"
	if code, out, stderr := farmtest.Call(t.Context(), "init"); code != client.ExitDone || out != want {
		t.Errorf("exit status %d: %q, want %q: %s", code, out, want, stderr)
	}
	if code, out, stderr := farmtest.Call(t.Context(), "init", "--farm", "nowhere"); code != client.ExitDone || !strings.Contains(out, "--farm nowhere") || !strings.Contains(stderr, "images are unknown") {
		t.Errorf("with a farm that is not there: exit status %d: %q, %s", code, out, stderr)
	}
	var r map[string]any
	code, out, _ = farmtest.Call(t.Context(), "init", "--json", "--output", "a", ".")
	if err := json.Unmarshal([]byte(out), &r); err != nil || code != client.ExitDone || len(r["outputs"].([]any)) != 1 || r["locks"] == nil {
		t.Errorf("as JSON: exit status %d, %v: %s", code, err, out)
	}
	if code, _, stderr := farmtest.Call(t.Context(), "init", "a", "b"); code != client.ExitUsage || !strings.Contains(stderr, "one argument too many") {
		t.Errorf("with two directories: exit status %d: %s", code, stderr)
	}
}
