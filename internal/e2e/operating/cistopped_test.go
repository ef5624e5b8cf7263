package operating

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"gavel/api/client"
	"gavel/internal/base/retry"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/issuertest"
	"gavel/internal/testkit/machineneeds"
)

// The builds of a cancelled CI job went on, and the next job waited behind them.
func TestAStoppedCIJobCancelsItsBuilds(t *testing.T) {
	machineneeds.Programs(t, "jq")
	f := farmtest.New(t, "--coordinators", "1", "--workers", "4", "--private")
	farm, err := client.ConnectKey(t.Context(), f.Dir, "")
	if err != nil {
		t.Fatal(err)
	}
	defer farm.Close()
	project := helloProject(t)
	files.Write(t, project, map[string]string{"Makefile": "hello:\n\tsleep 600\n", "gavel.toml": "[jobs.slow]\ncommand = 'make'\noutputs = 'hello'\n"})
	files.GitIn(t, project, "add", ".")
	files.GitIn(t, project, "commit", "-m", "slow")
	issuer, archive := issuertest.New(t), released(t)
	onGitHub, onGitLab := append(accept(f, issuer, "github"), archive...), append(accept(f, issuer, "gitlab"), archive...)
	token := func(audience string) string { return issuer.Token(audience, issuertest.GitLab("push", "main")) }
	stored := append([]string{"GAVEL_FARM=" + f.File().Endpoints[0], "GAVEL_KEY=" + strings.TrimSpace(f.Cli(client.ExitDone, "keys", "export", farm.Dir.Key("requester")))}, archive...)
	code, other, stderr := farmtest.Call(t.Context(), "submit", "--farm", f.Dir, "--detach", "--output", "hello", project, "--", "make") // with the stored key
	other = strings.TrimSpace(other)
	if code != client.ExitDone {
		t.Fatal(stderr)
	}

	for name, c := range map[string]struct {
		env []string
		run func(j *job)
	}{
		"action.yml":        {issuer.Runner("push", "refs/heads/main"), func(j *job) { j.action(t.TempDir(), onGitHub) }},
		"github-openid.yml": {issuer.Runner("push", "refs/heads/main"), func(j *job) { j.workflow("docs/examples/ci/github-openid.yml", onGitHub) }},
		"github.yml":        {nil, func(j *job) { j.workflow("docs/examples/ci/github.yml", stored) }},
		"gavel.yml":         {onGitLab, func(j *job) { j.gitLab("packaging/gitlab/gavel.yml", ".gavel", token) }},
		"gitlab-openid.yml": {onGitLab, func(j *job) { j.gitLab("docs/examples/ci/gitlab-openid.yml", "farm", token) }},
		"gitlab-ci.yml":     {stored, func(j *job) { j.gitLab("docs/examples/ci/.gitlab-ci.yml", "farm", token) }},
	} {
		t.Run(name, func(t *testing.T) {
			j, cancel := newJob(t, project, c.env...), make(chan struct{})
			j.cancel = cancel
			waiting := filepath.Join(j.env["HOME"], "waiting")
			runs := func(l *client.Listed) bool { return l.Build != other && l.State == "running" }
			go func() {
				for retry.Pause(t.Context(), 100*time.Millisecond) {
					list, _ := farm.List(t.Context(), 100, true)
					if _, err := os.Stat(waiting); err == nil && slices.ContainsFunc(list, runs) {
						close(cancel)
						return
					}
				}
			}()
			c.run(j)
			list, err := farm.List(t.Context(), 100, false)
			if err != nil {
				t.Fatal(err)
			}
			for _, l := range list {
				if (l.Verdict == "cancelled") == (l.Build == other) {
					t.Fatalf("build %s of %s has the verdict %q, and only %s should go on", l.Build, l.Requester, l.Verdict, other)
				}
			}
		})
	}
}
