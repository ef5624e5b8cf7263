package operating

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/farmdir/newfarm"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/issuertest"
	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/machineneeds"
	"gavel/verify/dossier"
)

// The examples for CI systems build a project on a farm of another machine: they have only its
// address, and a key or an OpenID token. The farm listens on all addresses, after a restart too. It is a trial farm, so
// the jobs allow that.
func TestCIExamples(t *testing.T) {
	longtest.Long(t)
	machineneeds.Programs(t, "bazel", "gcc", "jq")
	listen := "0.0.0.0:0"
	if (&newfarm.Settings{Coordinators: 1, Listen: listen}).ChoosePorts() != nil {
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
	archive := released(t)
	example(t, "github.yml", archive, []string{"GAVEL_FARM=" + address, "GAVEL_KEY=" + line})
	issuer := issuertest.New(t)
	failTokensOnce(issuer)
	onGitHub := accept(f, issuer, "github", "--lifetime", shortLogin)
	example(t, "github-openid.yml", archive, onGitHub, append(issuer.Runner("push", "refs/heads/main"), endLogins)...)
	if refused := issuer.Faults.Refused.Load(); refused != 2 {
		t.Errorf("the token service refused %d requests, want one of each of two logins", refused)
	}
	example(t, "github-bazel.yml", archive, onGitHub, issuer.Runner("push", "refs/heads/main")...)
	settings := accept(f, issuer, "gitlab")
	f.Stop()
	f.Start()
	if again := f.File().Endpoints[0]; again != address {
		t.Errorf("the farm was at %s, and is at %s after a restart", address, again)
	}
	for name, variables := range map[string][]string{".gitlab-ci.yml": {"GAVEL_FARM=" + address, "GAVEL_KEY=" + line}, "gitlab-openid.yml": settings} {
		j := newJob(t, helloProject(t), slices.Concat(variables, archive, []string{allowTrial})...)
		j.gitLab("docs/examples/ci/"+name, "farm", func(audience string) string { return issuer.Token(audience, issuertest.GitLab("push", "main")) })
		runsHello(t, j.artifact("farm"))
	}
}

const allowTrial = dossier.AllowTrialVariable + "=1"

// usedAt asks a farm at one of its addresses.
func usedAt(t *testing.T, address, key string) {
	t.Helper()
	t.Setenv("GAVEL_KEY", key)
	if code, _, stderr := farmtest.Call(t.Context(), "cluster", "status", "--farm", address); code != client.ExitDone {
		t.Errorf("at %s: exit status %d: %s", address, code, stderr)
	}
}

const bazelBuild = `genrule(name = "copy", srcs = ["greeting"], outs = ["hello"], cmd = "cat $< >$@")
sh_test(name = "test", srcs = ["test.sh"], data = [":copy"])
`

// helloProject commits a project whose output is a program.
func helloProject(t *testing.T) string {
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"Makefile": "hello: greeting\n\tcat greeting >$@; chmod +x $@\n", "greeting": "#!/bin/sh\necho hello\n"})
	files.GitIn(t, dir, "init")
	files.GitIn(t, dir, "add", ".")
	files.GitIn(t, dir, "commit", "-m", "first")
	return dir
}

// example runs an example for GitHub, in a repository with these variables and secrets.
func example(t *testing.T, name string, archive, settings []string, env ...string) {
	t.Helper()
	j, bazel := newJob(t, helloProject(t), append(env, allowTrial)...), name == "github-bazel.yml"
	if bazel {
		if err := errors.Join(
			os.CopyFS(filepath.Join(j.workspace, "third_party"), os.DirFS(filepath.Join(farmtest.Root(t), "testdata", "bazel", "third_party"))),
			os.Symlink(filepath.Join(farmtest.Root(t), "testdata", "bazel", "WORKSPACE"), filepath.Join(j.workspace, "WORKSPACE")),
			os.WriteFile(filepath.Join(j.workspace, ".bazelrc"), []byte("startup --batch --output_user_root="+j.env["HOME"]+"/bazel\n"), 0o644),
			os.WriteFile(filepath.Join(j.workspace, "test.sh"), []byte("#!/bin/sh\ngrep hello hello\n"), 0o755),
			os.WriteFile(filepath.Join(j.workspace, "BUILD"), []byte(bazelBuild), 0o644),
		); err != nil {
			t.Fatal(err)
		}
	}
	j.workflow("docs/examples/ci/"+name, append(settings, archive...))
	if bazel {
		has(t, filepath.Join(j.workspace, "bazel-bin", "hello"), "echo hello\n")
		return
	}
	runsHello(t, untar(t, filepath.Join(j.artifact("hello"), "hello.tar")))
}

// runsHello checks an artefact as its downloader would.
func runsHello(t *testing.T, dir string) {
	t.Helper()
	if said, err := exec.Command(filepath.Join(dir, "out", "hello")).Output(); err != nil || string(said) != "hello\n" {
		t.Errorf("the downloaded program says %q: %v", said, err)
	}
	has(t, filepath.Join(dir, "attestations", "summary.sigstore.json"), "dsseEnvelope")
}
