package operating

import (
	"context"
	"crypto/sha256"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/invitation"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/issuertest"
	"gavel/raftfsm/escrow"
)

// says runs gavel with no other environment than env, and wants an exit status and a text.
func says(t *testing.T, code int, text string, env []string, args ...string) {
	t.Helper()
	c := farmtest.Play(t.Context(), args...)
	c.Env = append([]string{farmtest.PlayVariable + "=1", "HOME=" + t.TempDir()}, env...)
	out, _ := c.CombinedOutput()
	said := strings.Join(strings.Fields(string(out)), " ")
	t.Logf("gavel %s %s: %s", args[0], args[1], said)
	if got := c.ProcessState.ExitCode(); got != code || !strings.Contains(said, text) {
		t.Fatalf("exit status %d, want %d and %q", got, code, text)
	}
}

func invite(f *farmtest.Farm, flags ...string) string {
	return strings.Fields(f.Cli(client.ExitDone, append([]string{"cluster", "invite"}, flags...)...))[3]
}

// joinWorker adds the worker newcomer, and returns the invitation that it has used.
func joinWorker(t *testing.T, f *farmtest.Farm) string {
	t.Helper()
	used, dir := invite(f, "--worker", "--operator", "acme"), t.TempDir()
	says(t, client.ExitDone, "newcomer has joined farm", nil, "worker", "join", used, "--dir", dir, "--name", "newcomer")
	says(t, client.ExitDone, "has joined before", nil, "worker", "join", used, "--dir", dir)
	w := farmtest.Play(context.Background(), "worker", "--config", filepath.Join(dir, "worker.json"))
	if err := w.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = w.Process.Signal(syscall.SIGTERM), w.Wait() })
	farmtest.Eventually(t, func() bool { return strings.Contains(f.Cli(client.ExitDone, "worker", "list"), "newcomer") }, "the new worker does not register")
	return used
}

// accept adds a rule for acme/app, and returns the settings that its jobs need.
func accept(f *farmtest.Farm, i *issuertest.Issuer, system string, flags ...string) []string {
	return slices.Clip(strings.Fields(f.Cli(client.ExitDone, append([]string{"ci", "add", system, "--" + system, "acme/app", "--branch", "main", "--issuer", i.URL}, flags...)...)))
}

// A farm with prices needs six operators. The sixth joins with an invitation, and CI jobs build.
func TestNewcomers(t *testing.T) {
	f := farmtest.New(t, "--workers", "5")
	expired, noticed := invite(f, "--worker", "--operator", "acme", "--expires", "1ms"), time.After(3*time.Second) // the farm's wall time is up to a second old
	used := joinWorker(t, f)
	if a := f.Account("newcomer"); a.Stake != int64(client.DefaultLoan) || a.Loan != a.Stake {
		t.Errorf("the new worker has %+v", a)
	}
	foreign, err := invitation.Parse(used, escrow.Worker)
	if err != nil {
		t.Fatal(err)
	}
	foreign.Cluster[0]++
	<-noticed
	for cause, text := range map[string]string{
		"used already": used, "not intact": used[:len(used)-1], "genesis belongs to cluster": foreign.Text(), "gavel cluster join": invite(f),
		"has expired": expired,
	} {
		says(t, client.ExitUsage, cause, nil, "worker", "join", text, "--dir", t.TempDir())
	}
	says(t, client.ExitUsage, "admin's key", nil, "cluster", "invite", "--farm", f.Dir, "--key", f.File().Requester.Key)

	issuer, before := issuertest.New(t), f.Account("requester").Available
	key := jobsLogIn(t, f, issuer)
	outside := append(accept(f, issuer, "github", "--pull-requests"), issuer.Runner("pull_request_target", "refs/heads/main")...)
	says(t, client.ExitDone, "isolated", outside, "ci", "login", key)
	says(t, client.ExitDone, "refs/heads/main, pull requests requester 100", nil, "ci", "list", "--farm", f.Dir)
	run := f.Submit("sleep 1; echo hello >out", "--key", key)
	id := run.ID()
	f.Cli(client.ExitDone, "ci", "remove", "github")
	cost := run.Report(client.ExitDone).Bill.Total
	f.Cli(client.ExitDone, "download", id, "--key", key, "-o", filepath.Join(t.TempDir(), "out"))
	hello := fmt.Sprintf("%x", sha256.Sum256([]byte("hello\n")))
	if p := f.Inquirer(key, 0).Producer(hello); !p.Own {
		t.Errorf("the job learns that its file was made by %+v", p)
	}
	if p := f.Inquirer("requester", 1).Producer(hello); p.Own || !p.Readable { // the job was isolated
		t.Errorf("the payer learns that its job's file was made by %+v", p)
	}
	says(t, client.ExitUsage, "has ended", outside, "submit", "--key", key, "--output", "out", t.TempDir(), "--", "true")
	farmtest.Eventually(t, func() bool { return cost > 0 && before-f.Account("requester").Available == cost }, "the payer does not get back what its jobs have left")
	f.Balanced()
	f.Audits()
}

// jobsLogIn tries tokens of GitLab, and returns the name of a file that a refused job has not left.
func jobsLogIn(t *testing.T, f *farmtest.Farm, issuer *issuertest.Issuer) string {
	env, first, second := accept(f, issuer, "gitlab"), filepath.Join(t.TempDir(), "key"), filepath.Join(t.TempDir(), "key")
	token := func(source, branch string) string {
		return issuer.Token("gavel:"+strings.TrimPrefix(env[1], "GAVEL_CLUSTER="), issuertest.GitLab(source, branch))
	}
	good := token("push", "main")
	unreserved(t, f, good)
	says(t, client.ExitDone, "It has 100", append(env, "GAVEL_ID_TOKEN="+good), "ci", "login", first)
	for cause, token := range map[string]string{
		"used already": good, "refs/heads/other": token("push", "other"), "--pull-requests": token("merge_request_event", "main"),
		"audience": issuer.Token("gavel:", issuertest.GitLab("push", "main")), "three parts": "token", "id-token: write": "",
	} {
		says(t, client.ExitUsage, cause, append(env, "GAVEL_ID_TOKEN="+token), "ci", "login", second)
	}
	says(t, client.ExitUsage, "cannot add or remove", env, "image", "rm", "debian", "--key", first)
	says(t, client.ExitDone, "has ended", env, "ci", "logout", "--key", first)
	return second
}

// unreserved shows a token with a key for which it is not reserved.
func unreserved(t *testing.T, f *farmtest.Farm, token string) {
	farm, err := client.Connect(t.Context(), f.Dir)
	if err != nil {
		t.Fatal(err)
	}
	defer farm.Close()
	own, err := farm.Farm().Keys(t.Context(), &gavelv1.KeysRequest{Name: "requester"})
	if err == nil {
		_, err = farm.Jobs().Exchange(t.Context(), &gavelv1.ExchangeRequest{Token: token, Key: own.Keys[0].Key})
	}
	if status.Code(err) != codes.PermissionDenied || !strings.Contains(err.Error(), "not reserved") {
		t.Errorf("a token that is not reserved: %v", err)
	}
}
