//go:build linux

package commands_test

import (
	"encoding/json"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"gavel/api/client"
	"gavel/cmd/gavel/builds"
	"gavel/cmd/gavel/cluster"
	"gavel/cmd/gavel/commands"
	"gavel/cmd/gavel/keys"
	"gavel/cmd/gavel/proof"
	"gavel/internal/farmdir"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
)

// A result can be challenged with the files beside its bundle, or with only a provenance. Keys
// change while the farm goes on.
func TestChallengeAndKeysFromEndToEnd(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t)
	r := f.Submit(farmtest.Honest).Report(client.ExitDone)
	doubt := func(code int, path string, flags ...string) *proof.ChallengeReport {
		t.Helper()
		got, stdout, stderr := farmtest.Call(t.Context(), append([]string{"challenge", path, "--farm", f.Dir, "--json"}, flags...)...)
		out := new(proof.ChallengeReport)
		if got != code || code == client.ExitDone && json.Unmarshal([]byte(stdout), out) != nil {
			t.Fatalf("gavel challenge %s: exit status %d: %s%s", path, got, stdout, stderr)
		}
		return out
	}
	if c := doubt(client.ExitDone, r.Summary, "--reason", "it looks odd"); c.Verdict != "upheld" || c.Build != r.Build || len(c.Panel) != 5 || !c.Panel[0].Agreed || c.Withdrawn || c.Bond != 10_000_000 {
		t.Errorf("%+v", c)
	}
	alone := filepath.Join(t.TempDir(), "provenance.json")
	raw, err := os.ReadFile(r.Attestations[0])
	if err == nil {
		err = os.WriteFile(alone, raw, 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
	if c := doubt(client.ExitDone, alone); c.Verdict != "upheld" || c.Build != r.Build {
		t.Errorf("with a provenance alone: %+v", c)
	}
	doubt(client.ExitUsage, filepath.Join(f.Dir, "farm.json"))
	stranger := filepath.Join(t.TempDir(), "stranger")
	if code, _, said := farmtest.Call(t.Context(), "keys", "new", stranger); code != client.ExitDone {
		t.Fatal(said)
	}
	if code, _, said := farmtest.Call(t.Context(), "challenge", r.Summary, "--farm", f.Dir, "--key", stranger); code != client.ExitUsage || !strings.Contains(said, "the challenge was not accepted") {
		t.Errorf("a stranger's challenge: exit status %d, %q", code, said)
	}
	doubt(client.ExitUsage, r.Summary, "--reason", "two\nlines")
	f.Balanced()
	changeKeys(t, f)
}

// changeKeys replaces the requester's key and revokes a worker's.
func changeKeys(t *testing.T, f *farmtest.Farm) {
	t.Helper()
	do := func(code int, says string, args ...string) {
		t.Helper()
		if got, stdout, stderr := farmtest.Call(t.Context(), append(args, "--farm", f.Dir)...); got != code || !strings.Contains(stdout+stderr, says) {
			t.Fatalf("gavel %s: exit status %d: %s%s", strings.Join(args, " "), got, stdout, stderr)
		}
	}
	dir := t.TempDir()
	fresh, old := filepath.Join(dir, "fresh"), f.File().Requester.Key
	if code, _, stderr := farmtest.Call(t.Context(), "keys", "new", fresh); code != client.ExitDone {
		t.Fatal(stderr)
	}
	do(client.ExitUsage, "only the key's owner", "keys", "rotate", "worker-2", fresh, "--key", old)
	do(client.ExitUsage, "revoke it first", "keys", "rotate", "worker-2", fresh)
	do(client.ExitDone, "is now the key of requester", "keys", "rotate", "requester", fresh, "--key", old, "--reason", "a new laptop")
	do(client.ExitUsage, "requester has another key since 20", "account")
	do(client.ExitUsage, "looking up the key's account: requester has another key", "keys", "revoke", "worker-1", "--key", old)
	do(client.ExitDone, "a new laptop", "keys", "history", "requester") // even with the old one
	do(client.ExitUsage, "no account \"nobody\"", "keys", "history", "nobody")
	if err := os.Rename(fresh, old); err != nil {
		t.Fatal(err)
	}
	do(client.ExitDone, "is revoked", "keys", "revoke", "worker-1", "--reason", "lost")
	do(client.ExitDone, "a new laptop", "keys", "history")
	var history []keys.KeyHistoryReport
	f.Ask(&history, "keys", "history", "worker-1")
	if len(history) != 1 || !history[0].Revoked || len(history[0].Events) != 1 || history[0].Events[0].By != "admin" || history[0].Events[0].Reason != "lost" {
		t.Errorf("the history of worker-1: %+v", history)
	}
	f.WonBy("worker-2") // the cheapest whose key is good
	comeBack(t, f, do)
}

// comeBack gives the revoked worker a key, the cluster another, and the group a third,
// over a restart of everything.
func comeBack(t *testing.T, f *farmtest.Farm, do func(code int, says string, args ...string)) {
	t.Helper()
	key := func(name string) string { return filepath.Join(f.Dir, "keys", name) }
	fresh := filepath.Join(t.TempDir(), "worker")
	for _, path := range []string{fresh, key("cluster-next")} {
		if code, _, stderr := farmtest.Call(t.Context(), "keys", "new", path); code != client.ExitDone {
			t.Fatal(stderr)
		}
	}
	f.Stop()
	f.Start() // a worker whose key is revoked does not keep the others from it
	output := filepath.Join(f.Dir, "worker-1", "output")
	if words, err := os.ReadFile(output); err != nil || !strings.Contains(string(words), "the key of worker-1 was revoked") {
		t.Errorf("worker-1 ended with %q (%v)", words, err)
	}
	if err := os.Truncate(output, 0); err != nil { // stop wants no last words
		t.Fatal(err)
	}
	do(client.ExitDone, "is now the key of worker-1", "keys", "rotate", "worker-1", fresh)
	f.Stop()
	if err := os.Rename(fresh, key("worker-1")); err != nil {
		t.Fatal(err)
	}
	f.Start()
	do(client.ExitDone, "is now the key of the cluster", "keys", "rotate", "cluster", key("cluster-next"), "--key", key("cluster"))
	var h cluster.HandoverReport
	f.Ask(&h, "cluster", "handover", "--reason", "yearly")
	if h.Old == h.New || len(h.New) != 192 {
		t.Errorf("the handover: %+v", h)
	}
	if r := f.WonBy("worker-1"); len(r.Attestations) != 3 {
		t.Errorf("won with a new key: %d attestations", len(r.Attestations))
	}
	f.Balanced()
}

const cargoToml = "[package]\nname = \"app\"\nrust-version = \"%\"\n"

// What init prints is one command that a shell can run, and that the farm then builds. An image is
// named if its name says that it has the tools.
func TestInitWritesTheCommand(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--coordinators", "1", "--workers", "3", "--private")
	code, line, stderr := farmtest.Call(t.Context(), "init", "../../../testdata/projects/hello", "--farm", f.Dir)
	if code != client.ExitDone || strings.Count(line, "\n") != 1 || !strings.Contains(stderr, "build.sh says how it is built") {
		t.Fatalf("exit status %d: %q, %s", code, line, stderr)
	}
	words, err := exec.Command("sh", "-c", "printf '%s\\n' "+line).Output()
	if err != nil {
		t.Fatal(err)
	}
	args := strings.Split(strings.TrimSpace(string(words)), "\n")
	if code, out, stderr := farmtest.Call(t.Context(), args[1:]...); args[0] != "gavel" || code != client.ExitDone || !strings.Contains(out, "agreed") {
		t.Errorf("%s: exit status %d: %s%s", line, code, out, stderr)
	}

	image := t.TempDir()
	files.Write(t, image, map[string]string{"bin/sh": "", "etc/os-release": "", "usr/": ""})
	f.AddImage("rust:1.99", image)
	for version, want := range map[string]struct{ image, source string }{"1.98": {"rust:1.99", ""}, "1.100": {"rust:1.100", "docker://docker.io/library/rust:1.100"}} {
		dir := t.TempDir()
		files.Write(t, dir, map[string]string{"Cargo.toml": strings.Replace(cargoToml, "%", version, 1), "src/main.rs": ""})
		var r builds.InitReport
		f.Ask(&r, "init", dir)
		if r.Image != want.image || r.ImageSource != want.source || !strings.Contains(strings.Join(r.Submit, " "), "--image "+want.image) {
			t.Errorf("for Rust %s: %+v", version, r)
		}
	}
}

// The farm that --farm, $GAVEL_FARM or ./farm names is asked for names. If it is slow or gone,
// people can still type.
func TestCompletionAsksTheFarm(t *testing.T) {
	f := farmtest.New(t, "--coordinators", "1", "--workers", "3", "--private")
	code, id, stderr := farmtest.Call(t.Context(), "submit", "--farm", f.Dir, "--detach", "--output", "out", t.TempDir(), "--", "true")
	if code != client.ExitDone {
		t.Fatalf("exit status %d: %s", code, stderr)
	}
	id = strings.TrimSpace(id)
	t.Chdir(filepath.Dir(f.Dir))
	t.Setenv("GAVEL_FARM", f.Dir)
	for _, c := range []struct{ args, offers string }{
		{"submit --pool ", f.Pool(t)},
		{"submit --image ", "host"},
		{"status ", id[:12]},
		{"status " + id[:3], id[:12]},
		{"status " + id[:3] + "x", ""},
		{"download " + id[:12] + " ", ""},
		{"wait ", id[:12]},
		{"diff ", id[:12]},
		{"pool show ", f.Pool(t)},
		{"account mint work", "worker-1 worker-2 worker-3"},
		{"keys revoke clu", "cluster"},
		{"worker drain ", "worker-1 worker-2 worker-3"},
	} {
		words, _ := completions(t, strings.Split(c.args, " ")...)
		for try := 0; len(words) == 0 && c.offers != "" && try < 30; try++ { // a slow answer completes nothing
			words, _ = completions(t, strings.Split(c.args, " ")...)
		}
		slices.Sort(words)
		if strings.Join(words, " ") != c.offers {
			t.Errorf("gavel %s<TAB>: %q, want %q", c.args, words, c.offers)
		}
	}
	if words, _ := completions(t, "status", "--farm", "nowhere", ""); len(words) > 0 {
		t.Errorf("of another farm: %q", words)
	}

	silent, err := net.Listen("tcp", "127.0.0.1:0") // takes connections and says nothing
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	file := f.File()
	file.Endpoints = []string{silent.Addr().String()}
	mute := t.TempDir()
	if err := os.Link(farmdir.Dir(f.Dir).Genesis(), farmdir.Dir(mute).Genesis()); err != nil {
		t.Fatal(err)
	}
	if err := farmdir.WriteJSON(farmdir.Dir(mute).File(), &file); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	if words, _ := completions(t, "status", "--farm", mute, ""); len(words) > 0 || time.Since(began) > 3*commands.CompletionTimeout {
		t.Errorf("a farm that does not answer: %q after %v", words, time.Since(began))
	}
}

// A farm that runs in the sources changes while they are read. The upload must not fail, and
// builders must not see the farm's keys. Outputs that existed before are built again.
func TestSubmitAroundTheFarm(t *testing.T) {
	f := farmtest.New(t, "--coordinators", "1", "--workers", "6")
	project := filepath.Dir(f.Dir)
	files.Write(t, project, map[string]string{"in": "new", "out": "stale", "mid.o": "stale", "copy": ""})
	files.Modify(t, project, "out", "mid.o", "in")
	journal, err := os.ReadFile(filepath.Join(f.Dir, "worker-1", "journal.db"))
	if err != nil {
		t.Fatal(err)
	}
	files.Write(t, project, map[string]string{"lost/j": string(journal)})
	script := `[ in -nt mid.o ] && cp in mid.o; [ mid.o -nt out ] && cp mid.o out; : >seen; list=$(find . -type f | sort); echo "$list" >seen`
	code, stdout, stderr := farmtest.Call(t.Context(), "submit", "--farm", f.Dir, "--json", "--output", "out", "--output", "seen", project, "--", "sh", "-c", script)
	r := new(client.Report)
	if err := json.Unmarshal([]byte(stdout), r); code != client.ExitDone || err != nil {
		t.Fatalf("exit status %d, %v: %s", code, err, stderr)
	}
	got := filepath.Join(t.TempDir(), "got")
	if code, _, stderr := farmtest.Call(t.Context(), "download", r.Build, "--farm", f.Dir, "-o", got); code != client.ExitDone {
		t.Fatal(stderr)
	}
	for name, want := range map[string]string{"out": "new", "seen": "./copy\n./in\n./mid.o\n./out\n./seen\n"} {
		if content, err := fs.ReadFile(os.DirFS(got), name); err != nil || string(content) != want {
			t.Errorf("%s is %q, want %q: %v", name, content, want, err)
		}
	}
	// The files have the same times if somebody builds again from the inputs.
	evidence := filepath.Join(t.TempDir(), "evidence")
	if code, _, stderr := farmtest.Call(t.Context(), "download", r.Build, "--farm", f.Dir, "--inputs", evidence); code != client.ExitDone {
		t.Fatal(stderr)
	}
	bundle := filepath.Join(evidence, client.AttestationsDir, filepath.Base(r.Attestations[0]))
	if code, stdout, stderr := farmtest.Call(t.Context(), "rebuild", bundle, "--inputs", evidence, "--key", strings.TrimSuffix(bundle, ".sigstore.json")+".pub"); code != client.ExitDone {
		t.Errorf("built again: exit status %d: %s%s", code, stdout, stderr)
	}
}
