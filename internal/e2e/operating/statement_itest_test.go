//go:build itest

package operating

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/money/statement"
	"gavel/internal/testkit/farmtest"
)

type statementFiles struct {
	statement.Invoice
	StatementFile string `json:"statement_file"`
	InvoiceFile   string `json:"invoice_file"`
}

// statementOf makes the statement of the month in which the farm's last build has settled, once the log has that build.
func statementOf(t *testing.T, f *farmtest.Farm, r *client.Report, flags ...string) (s statementFiles) {
	t.Helper()
	farmtest.Eventually(t, func() bool {
		s = statementFiles{}
		f.Ask(&s, append([]string{"statement", "-o", t.TempDir()}, flags...)...)
		lines, err := os.ReadFile(s.StatementFile)
		return err == nil && bytes.Contains(lines, []byte(r.Build))
	}, "no statement has build %s", r.Build)
	return s
}

func TestAStatementIsComputedAgainFromACopyOfTheLog(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--coordinators", "1")
	before := f.Account("requester").Available
	s := statementOf(t, f, f.Submit(farmtest.Honest).Report(client.ExitDone))
	after := f.Account("requester").Available
	if a := s.Accounts[0]; len(s.Accounts) != 1 || a.Builds != 1 || int64(a.Cost) != before-after || int64(a.Closing) != after {
		t.Errorf("the balance went from %d to %d, and the invoice has %+v", before, after, s.Accounts)
	}
	log := filepath.Join(t.TempDir(), "log")
	f.Cli(client.ExitDone, "audit", "export", "-o", log)
	verify := func(want int, text string, flags ...string) {
		t.Helper()
		code, stdout, stderr := farmtest.Call(t.Context(), append([]string{"verify", s.InvoiceFile, s.StatementFile, "--dir", log, "--cluster", s.Cluster}, flags...)...)
		if code != want || !strings.Contains(stdout+stderr, text) {
			t.Errorf("%v: exit status %d, want %d and %q: %s%s", flags, code, want, text, stdout, stderr)
		}
	}
	verify(client.ExitDone, "requester has signed the invoice", "--key", filepath.Join(f.Dir, "keys", "requester.pub"))
	verify(client.ExitFailed, "whose key does not match", "--key", filepath.Join(f.Dir, "keys", "admin.pub"))
	verify(client.ExitUsage, "--policy is for attestations", "--policy", "any")
	lines, err := os.ReadFile(s.StatementFile)
	if err == nil {
		err = os.WriteFile(s.StatementFile, bytes.Replace(lines, []byte(",-"), []byte(",-1"), 1), 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
	verify(client.ExitFailed, "line 2 of the statement")
}

func TestAPrivateFarmsStatementHasCoreSecondsByAccountAndTeam(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--private", "--workers", "4", "--coordinators", "1")
	keys := f.Colleagues("web", "alice", "007")
	f.Cli(client.ExitDone, "team", "set", "front", "alice", "007")
	f.Submit("sleep 1; echo a >out", "--key", keys[0]).Report(client.ExitDone)
	s := statementOf(t, f, f.Submit("echo b >out", "--key", keys[1]).Report(client.ExitDone))
	if len(s.Accounts) != 2 || len(s.Teams) != 1 {
		t.Fatalf("the invoice has %+v and %+v", s.Accounts, s.Teams)
	}
	agent, alice, team := s.Accounts[0], s.Accounts[1], s.Teams[0]
	if alice.CoreMillis < 1000 || alice.RebuildCoreMillis < 2000 || team.Name != "front" || team.Builds != 2 || team.CoreMillis != alice.CoreMillis+agent.CoreMillis {
		t.Errorf("the invoice has %+v and %+v", s.Accounts, s.Teams)
	}
	if lines, _ := os.ReadFile(s.StatementFile); !bytes.Contains(lines, []byte(",'007,front,build,")) {
		t.Errorf("a name of digits is not kept as text:\n%s", lines)
	}
	f.Cli(client.ExitDone, "verify", s.InvoiceFile, s.StatementFile)
}
