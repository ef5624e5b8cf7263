package operating

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/issuertest"
	"gavel/internal/testkit/longtest"
)

const slowProject = `[jobs.build]
command = "cp greeting built"
outputs = "built"

[jobs.test]
needs = "build"
command = "sleep 11"

[jobs.package]
needs = ["build", "test"]
command = "cat built built >package"
outputs = "package"

[release]
jobs = ["package"]
workflow = ".github/workflows/ci.yml"
`

// Tests that took longer than the login lost the later jobs and the release. Here a login's time really runs out.
func TestTestsOutlastTheLogin(t *testing.T) {
	longtest.Long(t)
	f, issuer, dir := farmtest.New(t, "--coordinators", "1", "--workers", "4", "--private"), issuertest.New(t), checkout(t)
	failTokensOnce(issuer)
	settings := accept(f, issuer, "github", "--tag", "v*", "--lifetime", "10s")
	cluster := strings.TrimPrefix(settings[1], "GAVEL_CLUSTER=")
	files.Write(t, dir, map[string]string{"gavel.toml": slowProject + fmt.Sprintf("farm = %q\nrepository = '%s/acme/app'\n", cluster, issuer.URL)})
	files.GitIn(t, dir, "commit", "-am", "release")
	files.GitIn(t, dir, "tag", "v1")
	env := issuer.Runner("push", "refs/tags/v1")
	env[len(env)-1] += "&sha=" + strings.TrimSpace(files.GitIn(t, dir, "rev-parse", "HEAD"))
	j := newJob(t, dir, append(env, "GITHUB_REF_TYPE=tag", "GITHUB_REF_NAME=v1")...)
	j.action(t.TempDir(), append(settings, released(t)...))
	for _, file := range []string{"built", "package"} {
		ends(t, client.ExitDone, "verify", filepath.Join(j.workspace, file), "--proof", filepath.Join(j.artifact("gavel-proofs"), file+".proof"), "--farm", f.Dir)
	}
	ends(t, client.ExitDone, "verify", j.artifact("gavel-release"), "--source", dir, "--farm", f.Dir)
	if logins := issuer.Faults.Refused.Load(); logins < 3 {
		t.Errorf("the job logged in %d times, want two for its run and one for its release", logins)
	}
}
