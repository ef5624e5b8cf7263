package operating

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/issuertest"
)

const releasedJobs = `[jobs.build]
command = "cat greeting >app"
outputs = "app"

[jobs.test]
needs = "build"
command = "grep hello app >report"
reports = "report"
verify = "never"

[jobs.pack]
needs = ["build", "test"]
command = "mkdir -p dist/empty; cp app dist; git describe --dirty >dist/version; ln -s app dist/link"
outputs = "dist"

[release]
jobs = "pack"
workflow = ".github/workflows/ci.yml"
`

func TestOnlyTheJobOfATagReleases(t *testing.T) {
	f, issuer, dir := farmtest.New(t, "--coordinators", "1", "--workers", "3", "--private"), issuertest.New(t), t.TempDir()
	variables := accept(f, issuer, "github", "--tag", "v*")
	_, cluster, _ := strings.Cut(strings.Join(variables, " "), "GAVEL_CLUSTER=")
	files.Write(t, dir, map[string]string{"greeting": "hello\n", "gavel.toml": releasedJobs + fmt.Sprintf("farm = %q\nrepository = %q\n", cluster[:64], issuer.URL+"/acme/app")})
	for _, command := range []string{"init", "add .", "commit -m first", "tag v1"} {
		files.GitIn(t, dir, strings.Fields(command)...)
	}
	release := func(ref, script string) {
		runner := issuer.Runner("push", ref)
		runner[1] += "&" + url.Values{"sha": {strings.TrimSpace(files.GitIn(t, dir, "rev-parse", "HEAD"))}}.Encode()
		env := append(append(runner, variables...), farmtest.PlayVariable+"=1", "GAVEL="+os.Args[0], "GAVEL_KEY="+filepath.Join(t.TempDir(), "key"), "PATH="+os.Getenv("PATH"))
		shell(t, dir, `"$GAVEL" ci login "$GAVEL_KEY"; `+script, env)
	}
	release("refs/heads/main", `if "$GAVEL" release 2>../said; then exit 1; fi; grep 'ran for the ref' ../said; test ! -e release`)
	release("refs/tags/v1", `"$GAVEL" release`)
	version := filepath.Join(dir, "release/v1/dist/version")
	has(t, version, "v1\n")
	if code, out, said := farmtest.Call(t.Context(), "verify", version, "--release", "v1", "--source", dir, "--farm", f.Dir); code != client.ExitDone || !strings.Contains(out, "job pack, built with the farm's own tools") || !strings.Contains(out, "a job of") {
		t.Errorf("the check: %s%s", out, said)
	}
}
