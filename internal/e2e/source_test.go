package e2e

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
	"gavel/verify/attest"
	"gavel/verify/dossier"
)

// The attestations of a build with --source name the commit, and anybody with a clone can
// compute its input root again. What is withheld is in no attestation, and withheld.json shows
// it.
func TestSourceAndWithheldCommand(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--private", "--coordinators", "1", "--workers", "3")
	project := t.TempDir()
	files.GitIn(t, project, "init", "-q")
	for name, content := range map[string]string{"build.sh": "mkdir out && echo \"$GREETING $1\" > out/hello\n", ".gitignore": "ignored\n", "src/a": "a\n"} {
		path := filepath.Join(project, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(content), 0o755)); err != nil {
			t.Fatal(err)
		}
	}
	files.GitIn(t, project, "add", "-A")
	files.GitIn(t, project, "commit", "-q", "-m", "x")
	commit := files.GitIn(t, project, "rev-parse", "HEAD")
	submit := func(source, dir string, flags ...string) (int, string, string) {
		args := append([]string{"submit", "--farm", f.Dir, "--json", "--output", "out", "--env", "GREETING=moin", "--source", source}, flags...)
		return farmtest.Call(t.Context(), append(args, dir, "--", "sh", "build.sh", "hush-hush")...)
	}
	url := "git+https://example.org/project.git@"

	code, stdout, stderr := submit(url+commit, project, "--withhold")
	if code != client.ExitDone || !strings.Contains(stderr, "do not show the command") {
		t.Fatalf("exit status %d: %s%s", code, stdout, stderr)
	}
	r := new(client.Report)
	if err := json.Unmarshal([]byte(stdout), r); err != nil {
		t.Fatal(err)
	}
	out := filepath.Join(t.TempDir(), "out")
	if code, _, stderr := farmtest.Call(t.Context(), "download", r.Build, "--farm", f.Dir, "-o", out); code != client.ExitDone {
		t.Fatal(stderr)
	}
	hello := filepath.Join(out, "out", "hello")
	if content, err := os.ReadFile(hello); err != nil || string(content) != "moin hush-hush\n" {
		t.Errorf("%q, %v", content, err)
	}
	clone := filepath.Join(t.TempDir(), "clone.git")
	files.GitIn(t, project, "clone", "-q", "--bare", project, clone)
	if len(r.Attestations) != 3 {
		t.Fatalf("attestations %q", r.Attestations)
	}
	opens := filepath.Join(filepath.Dir(r.Attestations[0]), "withheld.json")
	if info, err := os.Stat(opens); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v", info, err)
	}
	for _, bundle := range r.Attestations {
		raw, err := os.ReadFile(bundle)
		if err != nil {
			t.Fatal(err)
		}
		recipe, err := attest.ReadRecipe(raw, nil)
		if err != nil || recipe.Withheld == nil || recipe.Argv != nil || recipe.Source != url+commit {
			t.Fatalf("%+v, %v", recipe, err)
		}
		key := strings.TrimSuffix(bundle, ".sigstore.json") + ".pub"
		code, stdout, stderr := farmtest.Call(t.Context(), "verify", bundle, hello, "--key", key, "--open", opens, "--source", clone, "--farm", f.Dir)
		if code != client.ExitDone {
			t.Fatalf("%d: %s", code, stderr)
		}
		for _, says := range []string{`the withheld command is "sh" "build.sh" "hush-hush"`, `"GREETING=moin"`, "the files of commit " + commit + ", as computed from " + clone + " (3 files)", "SHA-1 hash, for which collisions can be made"} {
			if !strings.Contains(stdout, says) {
				t.Errorf("the report does not say %s:\n%s", says, stdout)
			}
		}
	}
	first, key := r.Attestations[0], strings.TrimSuffix(r.Attestations[0], ".sigstore.json")+".pub"
	other := &attest.Withheld{Command: []byte("x")}
	raw, err := other.File()
	if err == nil {
		err = os.WriteFile(filepath.Join(out, "other.json"), raw, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	if code, _, stderr := farmtest.Call(t.Context(), "verify", first, hello, "--key", key, "--open", filepath.Join(out, "other.json")); code != client.ExitFailed || !strings.Contains(stderr, "another build") {
		t.Errorf("another's opening: %d %s", code, stderr)
	}
	if code, _, stderr := farmtest.Call(t.Context(), "verify", first, hello, "--key", key, "--source", t.TempDir()); code != client.ExitUsage || !strings.Contains(stderr, "lies in no Git repository") {
		t.Errorf("no clone: %d %s", code, stderr)
	}

	checkPolicies(t, filepath.Join(filepath.Dir(first), dossier.FileSummary), hello)

	// A directory that is not the commit is refused before anything is sent.
	write := func(name, content string) {
		if err := os.WriteFile(filepath.Join(project, name), []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		what, source, dir, says string
		change, undo            func()
	}{
		{"an ignored file", url + commit, project, "git status says !! ignored", func() { write("ignored", "x") }, func() { _ = os.Remove(filepath.Join(project, "ignored")) }},
		{"an untracked file", url + commit, project, "git status says ?? new", func() { write("new", "x") }, func() { _ = os.Remove(filepath.Join(project, "new")) }},
		{"a changed file", url + commit, project, "M src/a", func() { write("src/a", "b\n") }, func() { files.GitIn(t, project, "checkout", "-q", "src/a") }},
		{"an empty directory", url + commit, project, "git says that it is clean", func() { _ = os.Mkdir(filepath.Join(project, "empty"), 0o755) }, func() { _ = os.Remove(filepath.Join(project, "empty")) }},
		{"a part of it, and a file elsewhere", url + commit, filepath.Join(project, "src"), "git status says ?? new", func() { write("new", "x") }, func() { _ = os.Remove(filepath.Join(project, "new")) }},
		{"no repository", url + commit, t.TempDir(), "not a git repository", func() {}, func() {}},
		{"an unknown commit", url + strings.Repeat("0", 40), project, "is not in this repository", func() {}, func() {}},
		{"a branch", url + "main", project, "a branch or tag can change", func() {}, func() {}},
		{"the next commit", url + commit, project, "another commit is checked out", func() {
			write("src/a", "c\n")
			files.GitIn(t, project, "commit", "-q", "-a", "-m", "y")
		}, func() {}},
	} {
		c.change()
		if code, _, stderr := submit(c.source, c.dir); code != client.ExitUsage || !strings.Contains(stderr, c.says) {
			t.Errorf("%s: exit status %d: %s", c.what, code, stderr)
		}
		c.undo()
	}
	if code, _, stderr := submit(url+commit, project, "--withhold", "--cache"); code != client.ExitUsage || !strings.Contains(stderr, "cannot be used together") {
		t.Errorf("withheld and cached: %d %s", code, stderr)
	}
}

// checkPolicies holds the build to demands that it keeps, and to others.
func checkPolicies(t *testing.T, summary, hello string) {
	t.Helper()
	genesis := filepath.Join(filepath.Dir(summary), dossier.FileGenesis)
	for rules, says := range map[string]string{
		`"simulated":true,"domain_kind":"machine","min_validators":2,"images":["host"],"log_quorum":1,"transcript":true,"max_age":"1h","repositories":["https://example.org/project.git"]`: "",
		`"simulated":true,"min_validators":3`:                                 "the policy's min_validators: the policy requires 3 independent rebuilds with this result, but there are 2",
		`"simulated":true,"min_operators":4`:                                  "the policy's min_operators",
		`"simulated":true,"repositories":["https://example.org/another.git"]`: "the policy's repositories",
		`"min_validators":2`:                                                  "the policy's simulated",
		`"simulated":true,"witnesses":1`:                                      "the policy's witnesses",
	} {
		path := filepath.Join(t.TempDir(), "policy.json")
		if err := os.WriteFile(path, []byte(`{"type":"gavel.policy/v1",`+rules+`}`), 0o644); err != nil {
			t.Fatal(err)
		}
		code, out, stderr := farmtest.Call(t.Context(), "verify", summary, hello, "--genesis", genesis, "--policy", path)
		if says == "" && (code != client.ExitDone || !strings.Contains(out, "every rule of the policy is met")) || says != "" && (code != client.ExitFailed || !strings.Contains(out+stderr, says)) {
			t.Errorf("%s: exit status %d: %s%s", rules, code, out, stderr)
		}
		if says == "" { // a genesis that only lies beside the bundle names nobody
			code, out, stderr := farmtest.Call(t.Context(), "verify", summary, hello, "--policy", path)
			if code != client.ExitFailed || !strings.Contains(out+stderr, "the policy names no farm to trust") {
				t.Errorf("a farm that nobody named: exit status %d: %s%s", code, out, stderr)
			}
		}
	}
	path := filepath.Join(t.TempDir(), "policy.json")
	if err := os.WriteFile(path, []byte(`{"type":"gavel.policy/v1","min_validator":2}`), 0o644); err != nil {
		t.Fatal(err)
	}
	if code, _, stderr := farmtest.Call(t.Context(), "verify", summary, hello, "--genesis", genesis, "--policy", path); code != client.ExitUsage || !strings.Contains(stderr, `a key "min_validator"`) {
		t.Errorf("an unknown rule: exit status %d: %s", code, stderr)
	}
}
