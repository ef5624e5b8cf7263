//go:build itest

package operating

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"gavel/api/client"
	"gavel/cmd/gavel/founding"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/issuertest"
)

// job is what a CI system does for an example: each script runs in a shell of its own, and then the
// artefacts are kept.
type job struct {
	scripts   []string
	artefacts []string
	audience  string // of the token that GitLab gives the job
	bazel     bool   // it leaves Bazel's outputs, and no artefacts
}

// installs is the name of GitHub's step that installs gavel. GitLab's job does that in its
// before_script.
const installs = "Install gavel"

// The examples for CI systems build a project on a farm of another machine: they have only its
// address, and a key or an OpenID token. The farm listens on all addresses, after a restart too.
func TestCIExamples(t *testing.T) {
	listen := "0.0.0.0:0"
	if (&founding.Settings{Coordinators: 1, Listen: listen}).ChoosePorts() != nil {
		listen = "127.0.0.1:0" // this machine has no network
	}
	f := farmtest.New(t, "--coordinators", "1", "--workers", "2", "--private", "--listen", listen)
	joinWorker(t, f) // a build needs three
	key := filepath.Join(t.TempDir(), "ci")
	if code, _, stderr := farmtest.Call(t.Context(), "keys", "new", key); code != client.ExitDone {
		t.Fatal(stderr)
	}
	f.Cli(client.ExitDone, "account", "open", "ci", "--key", key)
	f.Cli(client.ExitDone, "account", "admit", "ci-jobs", key+".pub")
	line := strings.TrimSpace(f.Cli(client.ExitDone, "keys", "export", key))

	address := f.File().Endpoints[0]
	if host, port, err := net.SplitHostPort(address); err != nil || host == "0.0.0.0" {
		t.Errorf("nobody can dial %s: %v", address, err)
	} else {
		f.Cli(client.ExitDone, "cluster", "status", "--key", key)
		usedAt(t, net.JoinHostPort("127.0.0.1", port), line)
	}
	github(t, "github.yml").run(t, "GAVEL_FARM="+address, "GAVEL_KEY="+line)
	issuer := issuertest.New(t)
	onGitHub := accept(f, issuer, "github")
	github(t, "github-openid.yml").run(t, append(onGitHub, issuer.Runner("push", "refs/heads/main")...)...)
	withBazel := github(t, "github-bazel.yml")
	withBazel.bazel = true
	withBazel.run(t, append(onGitHub, issuer.Runner("push", "refs/heads/main")...)...)
	settings := accept(f, issuer, "gitlab")
	f.Stop()
	f.Start()
	if again := f.File().Endpoints[0]; again != address {
		t.Errorf("the farm was at %s, and is at %s after a restart", address, again)
	}
	gitlab(t, ".gitlab-ci.yml").run(t, "GAVEL_FARM="+address, "GAVEL_KEY="+line)
	j := gitlab(t, "gitlab-openid.yml")
	name, cluster, _ := strings.Cut(settings[1], "=")
	j.run(t, append(settings, "GAVEL_ID_TOKEN="+issuer.Token(strings.ReplaceAll(j.audience, "$"+name, cluster), issuertest.GitLab("push", "main")))...)
}

// usedAt asks a farm at one of its addresses.
func usedAt(t *testing.T, address, key string) {
	t.Helper()
	t.Setenv("GAVEL_KEY", key)
	if code, _, stderr := farmtest.Call(t.Context(), "cluster", "status", "--farm", address); code != client.ExitDone {
		t.Errorf("at %s: exit status %d: %s", address, code, stderr)
	}
}

// read parses an example.
func read(t *testing.T, name string, into any) {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join(farmtest.Root(t), "docs", "examples", "ci", name))
	if err == nil {
		err = yaml.Unmarshal(raw, into)
	}
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
}

func github(t *testing.T, name string) (j job) {
	t.Helper()
	var workflow struct {
		Jobs map[string]struct {
			Steps []struct {
				Name string
				Run  string
				Uses string
				With struct {
					Path    string
					Persist string `yaml:"persist-credentials"`
				}
			}
		}
	}
	read(t, name, &workflow)
	for _, step := range workflow.Jobs["build"].Steps {
		if strings.HasPrefix(step.Uses, "actions/checkout") && step.With.Persist != "false" {
			t.Errorf("%s leaves the job's token in the checkout", name)
		}
		if step.Run != "" && step.Name != installs {
			j.scripts = append(j.scripts, step.Run)
		}
		j.artefacts = append(j.artefacts, strings.Fields(step.With.Path)...)
	}
	return j
}

func gitlab(t *testing.T, name string) job {
	t.Helper()
	var pipeline map[string]struct {
		Script    []string
		Artifacts struct{ Paths []string }
		Tokens    map[string]struct{ Aud string } `yaml:"id_tokens"`
	}
	read(t, name, &pipeline)
	farm := pipeline["farm"] // one shell runs all lines
	return job{scripts: []string{strings.Join(farm.Script, "\n")}, artefacts: farm.Artifacts.Paths, audience: farm.Tokens["GAVEL_ID_TOKEN"].Aud}
}

const bazelBuild = `genrule(name = "copy", srcs = ["greeting"], outs = ["hello"], cmd = "cat $< >$@")
sh_test(name = "test", srcs = ["test.sh"], data = [":copy"])
`

// run does a job in a fresh checkout, as a user with a home directory of its own.
func (j job) run(t *testing.T, env ...string) {
	t.Helper()
	checkout, home, bin := t.TempDir(), t.TempDir(), t.TempDir()
	gavel := "#!/bin/sh\n" + farmtest.PlayVariable + "=1 exec '" + os.Args[0] + "' \"$@\"\n"
	if err := errors.Join(
		os.WriteFile(filepath.Join(bin, "gavel"), []byte(gavel), 0o755),
		os.WriteFile(filepath.Join(checkout, "Makefile"), []byte("hello: greeting\n\tcat greeting >$@\n"), 0o644),
		os.WriteFile(filepath.Join(checkout, "greeting"), []byte("hello\n"), 0o644),
	); err != nil {
		t.Fatal(err)
	}
	out := "out"
	if j.bazel {
		out = "bazel-bin"
		if err := errors.Join(
			os.CopyFS(filepath.Join(checkout, "third_party"), os.DirFS(filepath.Join(farmtest.Root(t), "testdata", "bazel", "third_party"))),
			os.Symlink(filepath.Join(farmtest.Root(t), "testdata", "bazel", "WORKSPACE"), filepath.Join(checkout, "WORKSPACE")),
			os.WriteFile(filepath.Join(checkout, ".bazelrc"), []byte("startup --batch --output_user_root="+home+"/bazel\n"), 0o644),
			os.WriteFile(filepath.Join(checkout, "test.sh"), []byte("#!/bin/sh\ngrep hello hello\n"), 0o755),
			os.WriteFile(filepath.Join(checkout, "BUILD"), []byte(bazelBuild), 0o644),
		); err != nil {
			t.Fatal(err)
		}
	}
	if len(j.scripts) == 0 || len(j.artefacts) == 0 && !j.bazel {
		t.Fatalf("the example does nothing: %+v", j)
	}
	for _, script := range j.scripts {
		c := exec.CommandContext(t.Context(), "bash", "-e", "-c", script)
		c.Dir = checkout
		set, _ := os.ReadFile(filepath.Join(home, "env")) // by earlier steps, if at all
		c.Env = append(strings.Fields(string(set)), "PATH="+bin+":"+os.Getenv("PATH"), "HOME="+home, "TMPDIR="+home, "RUNNER_TEMP="+home, "GITHUB_ENV="+filepath.Join(home, "env"))
		c.Env = append(c.Env, env...)
		if said, err := c.CombinedOutput(); err != nil {
			t.Fatalf("%v of\n%s\nIt said\n%s", err, script, said)
		}
	}
	for _, path := range j.artefacts {
		if files, err := os.ReadDir(filepath.Join(checkout, path)); err != nil || len(files) == 0 {
			t.Errorf("the artefact %s has %d files: %v", path, len(files), err)
		}
	}
	if built, err := os.ReadFile(filepath.Join(checkout, out, "hello")); err != nil || string(built) != "hello\n" {
		t.Errorf("the farm built %q, %v", built, err)
	}
}
