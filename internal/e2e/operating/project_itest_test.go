//go:build itest

package operating

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/issuertest"
)

const projectFile = `[jobs.part]
matrix.n = [1, 2]
command = "(cat greeting; echo {matrix.n}) >parts/{matrix.n}; chmod +x parts/{matrix.n}"
outputs = "parts/{matrix.n}"

[jobs.join]
needs = "part"
command = "test -x parts/1; cat parts/* >all"
outputs = "all"

[jobs.bad]
manual = true
command = '''
test ! -e all
echo '<testsuite><testcase name="sums"><failure/></testcase></testsuite>' >junit.xml
seq 100
exit 7
'''
reports = "junit.xml"

[jobs.after]
manual = true
needs = "bad"
command = "touch after"
outputs = "after"
`

func checkout(t *testing.T) string {
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"gavel.toml": projectFile, "greeting": "hello\n"})
	files.GitIn(t, dir, "init")
	files.GitIn(t, dir, "add", ".")
	files.GitIn(t, dir, "commit", "-m", "first")
	return dir
}

func has(t *testing.T, file, want string) {
	t.Helper()
	if got, err := os.ReadFile(file); err != nil || !strings.Contains(string(got), want) {
		t.Errorf("%s has %q, want %q in it: %v", file, got, want, err)
	}
}

func TestProjectFile(t *testing.T) {
	f := farmtest.New(t, "--coordinators", "1", "--workers", "3", "--private")
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	dir := checkout(t)
	file := filepath.Join(dir, "gavel.toml")
	f.Cli(client.ExitDone, "run", "-f", file)
	has(t, filepath.Join(dir, "all"), "hello\n1\nhello\n2\n")
	if said := f.Cli(client.ExitDone, "run", "-f", file); !strings.HasSuffix(said, "3 from the cache\n") {
		t.Errorf("the second run:\n%s", said)
	}
	said := f.Cli(client.ExitFailed, "run", "-f", file, "after")
	if !regexp.MustCompile(`(?s)FAILED +bad.*skipped after.*status 7.*sums.*\n  100\n.*\nFailed: bad`).MatchString(said) || strings.Count(said, "\n") > 23 {
		t.Errorf("a failure:\n%s", said)
	}
	has(t, filepath.Join(dir, "junit.xml"), "sums")

	issuer, release := issuertest.New(t), released(t)
	var action struct {
		Inputs map[string]struct{ Default string }
		Runs   struct {
			Steps []struct {
				Run       string
				Env, With map[string]string
			}
		}
	}
	template(t, "github/action.yml", &action)
	dir, temp := checkout(t), t.TempDir()
	given := map[string]string{}
	for _, v := range append(accept(f, issuer, "github", "--tag", "v*"), release...) {
		name, value, _ := strings.Cut(v, "=")
		given[strings.ToLower(strings.TrimPrefix(name, "GAVEL_"))] = value
	}
	expressions := []string{"${{ runner.temp }}", temp}
	for name, input := range action.Inputs {
		expressions = append(expressions, "${{ inputs."+name+" }}", given[name]+input.Default)
	}
	evaluate, artifacts := strings.NewReplacer(expressions...).Replace, map[string]string{}
	commit := tagRelease(t, dir, given["cluster"], `repository = "`+issuer.URL+`/acme/app"`+"\nworkflow = '.github/workflows/ci.yml'")
	for _, step := range action.Runs.Steps {
		added, _ := os.ReadFile(filepath.Join(temp, "path")) // by earlier steps, if at all
		env := issuer.Runner("push", "refs/tags/v1")
		env[len(env)-1] += "&sha=" + commit
		env = append(env, "RUNNER_TEMP="+temp, "GITHUB_PATH="+filepath.Join(temp, "path"), "GITHUB_REF_TYPE=tag", "GITHUB_REF_NAME=v1",
			"GITHUB_STEP_SUMMARY="+filepath.Join(temp, "summary"), "PATH="+strings.Join(append(strings.Fields(string(added)), os.Getenv("PATH")), ":"))
		for name, value := range step.Env {
			env = append(env, name+"="+evaluate(value))
		}
		shell(t, dir, step.Run, env)
		artifacts[evaluate(step.With["name"])] = evaluate(step.With["path"])
	}
	proved(t, dir, filepath.Join(temp, "summary"), artifacts["gavel-proofs"], given["cluster"])
	ends(t, client.ExitDone, "verify", filepath.Join(artifacts["gavel-release"], "all"), "--release", "v1", "--source", dir)

	var pipeline map[string]struct {
		Script    []string
		Artifacts struct{ Paths []string }
		Tokens    map[string]struct{ Aud string } `yaml:"id_tokens"`
	}
	template(t, "gitlab/gavel.yml", &pipeline)
	j, dir := pipeline[".gavel"], checkout(t)
	commit = tagRelease(t, dir, given["cluster"], `repository = "`+issuer.URL+`/acme/app"`+"\nworkflow = '.gitlab-ci.yml'")
	token := issuer.Token(strings.ReplaceAll(j.Tokens["GAVEL_ID_TOKEN"].Aud, "$GAVEL_CLUSTER", given["cluster"]), issuertest.GitLab("push", "v1"),
		issuertest.Claims{"ref_type": "tag", "ref_protected": "true", "sha": commit, "ci_config_ref_uri": "gitlab.example/acme/app//.gitlab-ci.yml@refs/tags/v1"})
	env := append(accept(f, issuer, "gitlab", "--tag", "v*"), "GAVEL_ID_TOKEN="+token, "CI_COMMIT_TAG=v1", "PATH="+os.Getenv("PATH"))
	shell(t, dir, strings.Join(j.Script, "\n"), append(env, release...))
	proved(t, dir, filepath.Join(dir, j.Artifacts.Paths[0]), filepath.Join(dir, j.Artifacts.Paths[1]), given["cluster"])
	ends(t, client.ExitDone, "verify", filepath.Join(dir, j.Artifacts.Paths[2], "all"), "--release", "v1", "--source", dir)
}

// tagRelease commits a table [release] that says who releases, tags that as v1, and returns the commit.
func tagRelease(t *testing.T, dir, cluster, who string) string {
	files.Write(t, dir, map[string]string{"gavel.toml": fmt.Sprintf("%s\n[release]\njobs = ['join']\nfarm = %q\n%s\n", projectFile, cluster, who)})
	files.GitIn(t, dir, "commit", "-am", "release")
	files.GitIn(t, dir, "tag", "v1")
	return strings.TrimSpace(files.GitIn(t, dir, "rev-parse", "HEAD"))
}

// released serves an archive like a release's, and returns the variables that name it.
func released(t *testing.T) []string {
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"gavel-1/bin/gavel": "#!/bin/sh\n" + farmtest.PlayVariable + "=1 exec '" + os.Args[0] + "' \"$@\"\n"})
	archive, err := exec.Command("tar", "-C", dir, "--mode=755", "-cz", "gavel-1").Output()
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(archive) }))
	t.Cleanup(server.Close)
	return []string{"GAVEL_ARCHIVE=" + server.URL, fmt.Sprintf("GAVEL_SHA256=%x", sha256.Sum256(archive))}
}

func template(t *testing.T, name string, into any) {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join(farmtest.Root(t), "packaging", name))
	if err == nil {
		err = yaml.Unmarshal(raw, into)
	}
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
}

func shell(t *testing.T, dir, script string, env []string) {
	t.Helper()
	c := exec.CommandContext(t.Context(), "bash", "-eo", "pipefail", "-c", script)
	c.Dir, c.Env = dir, append(env, "HOME="+t.TempDir(), "TMPDIR="+t.TempDir())
	if said, err := c.CombinedOutput(); err != nil {
		t.Fatalf("%v of\n%s\nIt said\n%s", err, script, said)
	}
}

// proved checks what a CI job has left.
func proved(t *testing.T, dir, summary, proofs, cluster string) {
	t.Helper()
	has(t, summary, "Passed: 3 jobs")
	has(t, summary, "/build/")
	if code, out, said := farmtest.Call(t.Context(), "verify", filepath.Join(dir, "all"), "--proof", filepath.Join(proofs, "all.proof"), "--cluster", cluster); code != client.ExitDone {
		t.Errorf("the proof: %s%s", out, said)
	}
}
