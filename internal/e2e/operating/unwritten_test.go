package operating

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"gavel/api/client"
	"gavel/cmd/gavel/commands"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
)

const formatter = "tr a-z A-Z <text >t; mv t text"

const unwrittenJobs = `[jobs.format]
command = "` + formatter + `"
outputs = "text"

[jobs.dated]
command = "date +%s%N >app"
outputs = "app"

[jobs.pack]
needs = "dated"
command = "cp app packed"
outputs = "packed"
`

// editor stands for standard error. It saves an edit at the first message that names a submitted build.
type editor struct {
	farmtest.SyncBuffer
	once sync.Once
	save func()
}

var submitted = regexp.MustCompile(`build [0-9a-f]{64}`)

func (e *editor) Write(p []byte) (int, error) {
	if submitted.Match(p) {
		e.once.Do(e.save)
	}
	return e.SyncBuffer.Write(p)
}

// gavel run once overwrote an edit that was saved meanwhile, and left an old output in place without a word.
func TestOutputsThatAreNotWrittenAreNamed(t *testing.T) {
	f := farmtest.New(t, "--coordinators", "1", "--workers", "3", "--private")
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	dir := projectWith(t, map[string]string{"gavel.toml": unwrittenJobs, "text": "one\n"})
	file, text := filepath.Join(dir, "gavel.toml"), filepath.Join(dir, "text")

	for _, args := range [][]string{
		{"run", "--farm", f.Dir, "--json", "-v", "-f", file, "format"},
		{"submit", "--farm", f.Dir, "--json", "--download", "--output", "text", dir, "--", "sh", "-c", formatter},
	} {
		files.Write(t, dir, map[string]string{"text": "one\n"})
		var out farmtest.SyncBuffer
		said := &editor{save: func() {
			if err := os.WriteFile(text, []byte("two\n"), 0o644); err != nil {
				t.Error(err)
			}
		}}
		code := commands.Run(t.Context(), args, &out, said)
		has(t, text, "two")
		kept := notWritten(t, out.String())
		if code != client.ExitFailed || len(kept) != 1 || kept[0].Reason != client.UnwrittenChanged || !strings.Contains(said.String(), kept[0].Fetch) {
			t.Fatalf("gavel %s: exit status %d, %+v\n%s", args[0], code, kept, said)
		}
		elsewhere := t.TempDir()
		f.Cli(client.ExitDone, "download", strings.Fields(kept[0].Fetch)[2], "-o", elsewhere)
		has(t, filepath.Join(elsewhere, "text"), "ONE")
	}
	for range 2 {
		f.Cli(client.ExitDone, "run", "-f", file, "format")
		has(t, text, "TWO")
	}

	said := f.Cli(client.ExitUnverified, "run", "-f", file, "pack")
	if !regexp.MustCompile(`not written: app .*gavel download .*--on-unverified warn\nnot written: packed `).MatchString(said) {
		t.Errorf("a job that is not reproducible:\n%s", said)
	}
	var reasons []string
	for _, u := range notWritten(t, f.Cli(client.ExitUnverified, "run", "--json", "-f", file, "pack")) {
		reasons = append(reasons, u.Paths[0]+" "+u.Reason)
	}
	if want := []string{"app unverified", "packed no-result"}; !slices.Equal(reasons, want) {
		t.Errorf("the JSON has %q, want %q", reasons, want)
	}
}

// A formatter's second run once removed an untracked source, and gavel run emptied one.
func TestUntrackedSourcesAreNotLost(t *testing.T) {
	f := farmtest.New(t, "--coordinators", "1", "--workers", "3", "--private")
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	dir := projectWith(t, map[string]string{"gavel.toml": "[jobs.a]\ncommand = 'touch notes'\noutputs = 'notes'\n", "src/a": "a\n"})
	files.Write(t, dir, map[string]string{"src/new": "a\n", "notes": "mine\n"})
	for range 2 {
		code, _, said := farmtest.Call(t.Context(), "submit", "--farm", f.Dir, "--download", "--output", "src/", "--report", "./log", dir, "--", "sh", "-c", "sed -i s/a/A/ src/*; echo done >log")
		if code != client.ExitDone {
			t.Fatalf("exit status %d\n%s", code, said)
		}
		has(t, filepath.Join(dir, "src", "new"), "A")
		has(t, filepath.Join(dir, "log"), "done")
	}
	code, _, said := farmtest.Call(t.Context(), "run", "--farm", f.Dir, "-f", filepath.Join(dir, "gavel.toml"))
	saved := regexp.MustCompile(`replaced notes, .* saved in (.*)`).FindStringSubmatch(said)
	if code != client.ExitDone || saved == nil {
		t.Fatalf("exit status %d\n%s", code, said)
	}
	has(t, filepath.Join(saved[1], "notes"), "mine")
}

// gavel download -o . once replaced work that was saved after the build, without a copy.
func TestADownloadSavesOnlyContentThatTheBuildDidNotGet(t *testing.T) {
	f := farmtest.New(t, "--coordinators", "1", "--workers", "3", "--private")
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	top := projectWith(t, map[string]string{"sub/text": "one\n"})
	dir := filepath.Join(top, "sub")
	gavel := func(command string, args ...string) (printed, said string) {
		t.Helper()
		code, printed, said := farmtest.Call(t.Context(), append([]string{command, "--farm", f.Dir}, args...)...)
		if code != client.ExitDone {
			t.Fatalf("gavel %s: exit status %d\n%s", command, code, said)
		}
		return printed, said
	}
	submit := func(flags ...string) string {
		printed, _ := gavel("submit", append(flags, "--json", "--output", "text", dir, "--", "sh", "-c", formatter)...)
		var r client.Report
		if err := json.Unmarshal([]byte(printed), &r); err != nil {
			t.Fatal(err)
		}
		return r.Build
	}
	savedIn := regexp.MustCompile(`replaced text, .* saved in (.*)`)
	downloadQuietly := func(build, to, want string) {
		t.Helper()
		if _, said := gavel("download", build, "-o", to); savedIn.MatchString(said) {
			t.Errorf("a needless copy:\n%s", said)
		}
		has(t, filepath.Join(to, "text"), want)
	}

	first := submit("--source", "git+https://example.org/project@"+files.GitIn(t, top, "rev-parse", "HEAD")) // it runs in sub
	downloadQuietly(first, dir, "ONE")
	files.Write(t, dir, map[string]string{"text": "two\n"})
	second := submit()
	downloadQuietly(second, dir, "TWO")
	empty := t.TempDir()
	downloadQuietly(first, empty, "ONE")
	downloadQuietly(second, empty, "TWO")

	_, said := gavel("download", first, "-o", dir)
	saved := savedIn.FindStringSubmatch(said)
	if saved == nil {
		t.Fatalf("no copy is named:\n%s", said)
	}
	has(t, filepath.Join(saved[1], "text"), "TWO")
}

// notWritten reads the JSON of gavel run or gavel submit.
func notWritten(t *testing.T, printed string) []client.Unwritten {
	t.Helper()
	type part struct {
		NotWritten []client.Unwritten `json:"not_written"`
	}
	var result struct {
		part
		Jobs []part
	}
	if err := json.Unmarshal([]byte(printed), &result); err != nil {
		t.Fatalf("%v: %s", err, printed)
	}
	for _, j := range result.Jobs {
		result.NotWritten = append(result.NotWritten, j.NotWritten...)
	}
	return result.NotWritten
}
