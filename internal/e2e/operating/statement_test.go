package operating

import (
	"bytes"
	"encoding/csv"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"gavel/api/client"
	"gavel/internal/farmdir"
	"gavel/internal/money/csvcells"
	"gavel/internal/money/statement"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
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

// withinOneMonth waits for the next month if this one ends soon, because the tests expect all their builds in one statement.
func withinOneMonth() {
	year, month, _ := time.Now().UTC().Date()
	if left := time.Until(time.Date(year, month+1, 1, 0, 0, 0, 0, time.UTC)); left < 2*time.Minute {
		time.Sleep(left)
	}
}

func TestAStatementIsComputedAgainFromACopyOfTheLog(t *testing.T) {
	t.Parallel()
	withinOneMonth()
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
	verify(client.ExitDone, "verified: ")
	if code, stdout, stderr := farmtest.Call(t.Context(), "verify", s.InvoiceFile, s.StatementFile, "--dir", log); code != client.ExitUnverified || !strings.Contains(stdout+stderr, "Set GAVEL_CLUSTER") {
		t.Errorf("with the log's own genesis: exit status %d: %s%s", code, stdout, stderr)
	}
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
	withinOneMonth()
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

// The formula is that of MONEY.md, in floating point as a spreadsheet has it.
func TestASpreadsheetRecomputesTheLinesOfARatePool(t *testing.T) {
	t.Parallel()
	withinOneMonth()
	f := farmtest.New(t, "--coordinators", "1", "--workers", "7")
	f.Submit(farmtest.Honest, "--pool", "rate", "--cpus", "1.5").Report(client.ExitDone)
	f.Submit("sleep 0.1; echo b >out", "--pool", "rate", "--vary").Report(client.ExitDone)
	s := statementOf(t, f, f.Submit("head -c 8 /dev/urandom >out", "--pool", "rate").Report(farmtest.AnyExit), "--all")
	raw, err := os.ReadFile(s.StatementFile)
	if err != nil {
		t.Fatal(err)
	}
	rows, err := csv.NewReader(bytes.NewReader(raw)).ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	kinds := map[string]int{}
	for _, row := range rows[1:] {
		c := map[string]float64{}
		for i, name := range rows[0] {
			c[name], _ = strconv.ParseFloat(row[i], 64)
		}
		if row[6] != "rate" || row[3] != "build" && (c["credits"] < 0 || row[1] == "treasury") {
			continue
		}
		kinds[row[3]]++
		got := c["cores"] * (c["rate"]*(c["runs"]*c["fixed_seconds"]+c["paid_seconds"]) + c["rebuild_rate"]*(c["rebuild_runs"]*c["fixed_seconds"]+c["rebuild_paid_seconds"]))
		if rounded := got - math.Abs(c["credits"]); rounded < -1e-9 || rounded > 1e-6*(c["runs"]+c["rebuild_runs"]) || c["other_credits"] != 0 {
			t.Errorf("the formula gives %f for %v", got, row)
		}
	}
	if kinds["build"] != 3 || kinds["price"] < 2 || kinds["validator"] != 6 || kinds["recheck"] == 0 {
		t.Errorf("the statement has these lines of the pool: %v\n%s", kinds, raw)
	}
}

func TestAStatementKeepsItsNamesWithoutTheLeaderAndAfterARestore(t *testing.T) {
	t.Parallel()
	withinOneMonth()
	f, tmp := farmtest.New(t, "--coordinators", "3"), t.TempDir()
	project, admin := filepath.Join(tmp, "shop"), farmdir.Dir(f.Dir).Key("admin")
	files.Write(t, project, map[string]string{"gavel.toml": "[jobs.greet]\ncommand = 'echo hello > hello'\noutputs = 'hello'\n"})
	files.GitIn(t, project, "init")
	files.GitIn(t, project, "add", ".")
	files.GitIn(t, project, "commit", "-m", "first")
	commit := csvcells.Text(strings.TrimSpace(files.GitIn(t, project, "rev-parse", "HEAD")))
	f.Cli(client.ExitDone, "run", "--file", filepath.Join(project, "gavel.toml"))
	ends(t, client.ExitFailed, "submit", "--farm", f.Dir, project, "--", "sh", "-c", "exit 7")
	last := f.Submit(farmtest.Honest).Report(client.ExitDone)
	wantNames := func(farm *farmtest.Farm, named bool, flags ...string) statementFiles {
		t.Helper()
		s := statementOf(t, farm, last, append(flags, "--account", "requester")...)
		lines, err := os.ReadFile(s.StatementFile)
		noError(t, err)
		for _, end := range []string{",passed,shop,greet," + commit + "\n", ",failed,shop,," + commit + "\n"} {
			if bytes.Contains(lines, []byte(end)) != named {
				t.Errorf("%v: a line that ends with %q: want %v\n%s", flags, end, named, lines)
			}
		}
		return s
	}
	wantNames(f, true, "--key", admin)
	wantNames(f, false, "--key", farmdir.Dir(f.Dir).Key("worker-1"))
	leader := f.Leader()
	f.Kill(leader)
	farmtest.Eventually(t, func() bool { return f.Leader() != leader }, "%s still leads", leader)
	s := wantNames(f, true)
	if said := f.Cli(client.ExitDone, "statement", "-o", tmp); !regexp.MustCompile(`requester +shop +2 `).MatchString(said) {
		t.Errorf("the statement prints no cost of the project: %s", said)
	}
	f.Cli(client.ExitDone, "audit", "export", "-o", filepath.Join(tmp, "log"))
	f.Cli(client.ExitDone, "backup", filepath.Join(tmp, "b.tar"))
	f.Stop()
	ends(t, client.ExitDone, "verify", s.InvoiceFile, s.StatementFile, "--dir", filepath.Join(tmp, "log"), "--cluster", s.Cluster)
	ends(t, client.ExitDone, "restore", filepath.Join(tmp, "b.tar"), "--dir", filepath.Join(tmp, "restored"), "--key", admin, "--listen", "127.0.0.1:0")
	restored := farmtest.Existing(t, filepath.Join(tmp, "restored"))
	restored.Cli(client.ExitDone, "account", "admit", "--confirm", "--key", admin)
	wantNames(restored, true, "--key", farmdir.Dir(f.Dir).Key("requester"))
}

func TestAWorkerReadsItsOwnBuildsAndNoFiles(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--coordinators", "1", "--workers", "7")
	r := f.Submit("head -c 8 /dev/urandom | od -An >out; echo secret >>out").Report(farmtest.AnyExit)
	as := func(worker string, args ...string) (code int, said string) {
		code, stdout, stderr := farmtest.Call(t.Context(), append(args, "--farm", filepath.Join(f.Dir, worker))...)
		return code, stdout + stderr
	}
	other := r.Validators[0].Worker
	if code, said := as(other, "diff", r.Build); code != client.ExitFailed || !strings.Contains(said, r.Winner+" / "+other+": 1 path differs") || !strings.Contains(said, "out (content)") || strings.Contains(said, "secret") {
		t.Errorf("gavel diff: exit status %d: %s", code, said)
	}
	for _, args := range [][]string{{"status"}, {"status", r.Build}, {"builds"}} {
		if code, said := as(other, args...); code != client.ExitDone || !strings.Contains(said, r.Build[:8]) {
			t.Errorf("%v: exit status %d: %s", args, code, said)
		}
	}
	if code, said := as(other, "download", r.Build, "-o", t.TempDir()); code == client.ExitDone {
		t.Errorf("a worker has downloaded the outputs: %s", said)
	}
}
