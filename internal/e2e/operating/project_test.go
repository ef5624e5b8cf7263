package operating

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/issuertest"
	"gavel/verify/dossier"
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
	return projectWith(t, map[string]string{"gavel.toml": projectFile, "greeting": "hello\n"})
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

	templates(t, f)
}

// programJobs adds a program and a link to the project, and a test that the program needs.
const programJobs = `
[jobs.check]
manual = true
command = "test -s greeting"

[jobs.app]
manual = true
needs = "check"
command = "mkdir -p bin; printf '#!/bin/sh\\necho hello' >bin/app; chmod +x bin/app; ln -s app bin/link"
outputs = "bin"
`

// templates releases a tag with each template. Gavel is built in the job, and logins end early. Other jobs may take it from a cache.
func templates(t *testing.T, f *farmtest.Farm) {
	issuer, sources, archive := issuertest.New(t), gavelSources(t), released(t)
	failTokensOnce(issuer)
	settings := accept(f, issuer, "github", "--tag", "v*", "--lifetime", shortLogin)
	cluster := strings.TrimPrefix(settings[1], "GAVEL_CLUSTER=")
	t.Setenv(dossier.AllowTrialVariable, "1") // for the readers of the artefacts; the jobs do not get it
	dir, commit := tagRelease(t, cluster, issuer, ".github/workflows/ci.yml")
	onMain := func(cache string, inputs []string, env ...string) {
		j := newJob(t, dir, append(issuer.Runner("push", "refs/heads/main"), env...)...)
		j.cache = cache
		j.action(sources, slices.Concat(settings, []string{"GAVEL_JOBS=check"}, inputs))
		has(t, j.env["GITHUB_STEP_SUMMARY"], "Passed: 1 job")
	}
	cache := t.TempDir()
	onMain(cache, nil)
	onMain(cache, nil, noGo)
	onMain(t.TempDir(), archive, noGo)
	env := issuer.Runner("push", "refs/tags/v1")
	env[len(env)-1] += "&sha=" + commit
	j := newJob(t, dir, append(env, "GITHUB_REF_TYPE=tag", "GITHUB_REF_NAME=v1", endLogins)...)
	j.poison(cache)
	j.action(sources, settings)
	proved(t, j.workspace, j.env["GITHUB_STEP_SUMMARY"], j.artifact("gavel-proofs"), cluster)
	isRelease(t, filepath.Join(untar(t, filepath.Join(j.artifact("gavel-release-tar"), "gavel-release.tar")), "gavel-release"), dir)
	ends(t, client.ExitDone, "verify", filepath.Join(j.artifact("gavel-release"), "all"), "--release", "v1", "--source", dir)

	settings = accept(f, issuer, "gitlab", "--tag", "v*", "--lifetime", shortLogin)
	dir, commit = tagRelease(t, cluster, issuer, ".gitlab-ci.yml")
	token := func(audience string) string {
		return issuer.Token(audience, issuertest.GitLab("push", "v1"),
			issuertest.Claims{"ref_type": "tag", "ref_protected": "true", "sha": commit, "ci_config_ref_uri": "gitlab.example/acme/app//.gitlab-ci.yml@refs/tags/v1"})
	}
	from := []string{"GAVEL_REPOSITORY=file://" + sources, "GAVEL_COMMIT=" + strings.TrimSpace(files.GitIn(t, sources, "rev-parse", "HEAD"))}
	withoutTag := func(cache string, variables []string, env ...string) {
		j := newJob(t, dir, slices.Concat(settings, variables, env, []string{"GAVEL_JOBS=check"})...)
		j.cache = cache
		j.gitLab("packaging/gitlab/gavel.yml", ".gavel", token)
		has(t, filepath.Join(j.artifact(".gavel"), "gavel-summary.md"), "Passed: 1 job")
	}
	cache = t.TempDir()
	withoutTag(cache, from)
	withoutTag(cache, from, noGo)
	withoutTag(t.TempDir(), archive, noGo)
	j = newJob(t, dir, append(append(settings, from...), "CI_COMMIT_TAG=v1", endLogins)...)
	j.poison(cache)
	j.gitLab("packaging/gitlab/gavel.yml", ".gavel", token)
	kept := j.artifact(".gavel")
	proved(t, j.workspace, filepath.Join(kept, "gavel-summary.md"), filepath.Join(kept, "gavel-proofs"), cluster)
	isRelease(t, filepath.Join(kept, "gavel-release"), dir)
	ends(t, client.ExitDone, "verify", filepath.Join(j.workspace, "all"), "--proof", filepath.Join(kept, "gavel-proofs", "all.proof"), "--cluster", cluster, "--source", dir)
}

// noGo makes a job fail if it runs Go.
const noGo = "GOFLAGS=-broken"

// poison gives a job the cache of earlier jobs, with a gavel that fails. Go's own cache fails too.
func (j *job) poison(cache string) {
	j.t.Helper()
	programs := strings.Fields(output(j.t, "find", cache, "-name", "gavel", "-type", "f"))
	if len(programs) != 1 {
		j.t.Fatalf("the cache has the programs %q, want one", programs)
	}
	if err := os.WriteFile(programs[0], []byte("#!/bin/sh\necho this gavel is from the cache; exit 1\n"), 0o755); err != nil {
		j.t.Fatal(err)
	}
	j.cache, j.env["GOCACHE"] = cache, "off"
}

// tagRelease makes a project that a workflow releases, and tags it as v1.
func tagRelease(t *testing.T, cluster string, issuer *issuertest.Issuer, workflow string) (dir, commit string) {
	dir = checkout(t)
	files.Write(t, dir, map[string]string{"gavel.toml": fmt.Sprintf("%s%s\n[release]\njobs = ['join', 'app']\nfarm = %q\nrepository = '%s/acme/app'\nworkflow = %q\n",
		projectFile, programJobs, cluster, issuer.URL, workflow)})
	files.GitIn(t, dir, "commit", "-am", "release")
	files.GitIn(t, dir, "tag", "v1")
	return dir, strings.TrimSpace(files.GitIn(t, dir, "rev-parse", "HEAD"))
}

// isRelease checks a downloaded folder, and runs its program.
func isRelease(t *testing.T, folder, clone string) {
	t.Helper()
	ends(t, client.ExitDone, "verify", folder, "--source", clone)
	if said, err := exec.Command(filepath.Join(folder, "bin", "link")).Output(); err != nil || string(said) != "hello\n" {
		t.Errorf("the released program says %q: %v", said, err)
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

func shell(t *testing.T, dir, script string, env []string) {
	t.Helper()
	j := &job{t: t, workspace: dir, env: map[string]string{"HOME": t.TempDir(), "TMPDIR": t.TempDir()}}
	j.shell(script, variables(env), "bash", "-eo", "pipefail")
}
