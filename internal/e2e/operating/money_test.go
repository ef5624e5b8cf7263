package operating

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/raftfsm/escrow"
)

// started runs gavel until the test ends.
func started(t *testing.T, args ...string) *os.Process {
	c := farmtest.Play(context.Background(), args...)
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = c.Process.Signal(syscall.SIGTERM), c.Wait() })
	return c.Process
}

func save(t *testing.T, path, content string) {
	if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
		t.Fatal(err)
	}
}

// The stranger has only its own directory. All its credits come from the folder bank and from work.
func TestStrangerIsPaidOut(t *testing.T) {
	f, home, bank := farmtest.New(t, "--coordinators", "1", "--workers", "5", "--treasurer", "new"), t.TempDir(), filepath.Join(t.TempDir(), "my bank")
	stranger := func(code int, text string, args ...string) {
		t.Helper()
		says(t, code, text, nil, append(args, "--farm", home)...)
	}
	says(t, client.ExitUsage, "gavel account deposit", nil, "account", "mint", "requester", "1", "--farm", f.Dir)
	says(t, client.ExitDone, "gavel worker stake stranger", nil, "worker", "join", invite(f, "--worker", "--operator", "acme"), "--dir", home, "--name", "stranger")
	started(t, "worker", "--config", filepath.Join(home, "worker.json"), "--rate", "0.005")

	says(t, client.ExitDone, "", nil, "treasurer", "run", "--once", "--folder", bank, "--farm", f.Dir) // makes the folder
	save(t, filepath.Join(bank, "payees.csv"), "account,destination\nstranger,XX00 1234 5678\n")
	save(t, filepath.Join(bank, "incoming", "december.csv"), "\ufeffReference;Account;Amount\r\n001;requester;100,50\r\n002;stranger;100\r\n")
	first := started(t, "treasurer", "run", "--folder", bank, "--every", "200ms", "--farm", f.Dir)
	started(t, "treasurer", "run", "--folder", bank, "--every", "200ms", "--farm", f.Dir)
	for i := 1; i <= 5; i++ {
		name := fmt.Sprint("worker-", i)
		f.Cli(client.ExitDone, "account", "deposit", name, "100", "--reference", name)
		f.Cli(client.ExitDone, "worker", "stake", name, "100")
	}
	farmtest.Eventually(t, func() bool {
		return f.Account("stranger").Available > 0 && strings.Contains(f.Cli(client.ExitDone, "worker", "list"), "stranger")
	}, "the stranger has no credits, or has not registered")
	says(t, client.ExitDone, "booked already", nil, "account", "deposit", "stranger", "100", "--reference", "002", "--farm", f.Dir)
	says(t, client.ExitUsage, "check the folder's name", nil, "treasurer", "run", "--once", "--folder", bank+"-mistyped", "--farm", f.Dir)
	says(t, client.ExitDone, "a bank's folder", nil, "treasurer", "folder", bank+"-second", "init")
	says(t, client.ExitDone, "No backup has that key", nil, "backup", filepath.Join(t.TempDir(), "backup.tar"), "--farm", f.Dir)
	stranger(client.ExitUsage, "not the treasurer's key", "account", "deposit", "stranger", "100", "--reference", "003")
	stranger(client.ExitDone, "has a stake of 100", "worker", "stake", "stranger", "100")
	stranger(client.ExitUsage, "no credits available", "account", "payout", "all")

	f.CheckBuilderPay(f.WonBy("stranger"), "worker-1", 6)
	farmtest.Eventually(t, func() bool {
		f.Submit("sleep 2; " + farmtest.Honest).Report(client.ExitDone)
		return f.Account("stranger").Available >= 20_000 // the least payout is 0.01
	}, "the stranger earns too little")
	stranger(client.ExitDone, "0.01 credits from stranger to requester", "account", "transfer", "requester", "0.01")
	stranger(client.ExitDone, "nothing was moved now", "account", "transfer", "requester", "0.01", "--number", "1")
	earned := escrow.Credits(f.Account("stranger").Available)
	stranger(client.ExitDone, "are held", "account", "payout", earned.String())
	var orders []string
	farmtest.Eventually(t, func() bool {
		orders, _ = filepath.Glob(filepath.Join(bank, "outgoing", "*.csv"))
		return len(orders) > 0
	}, "the bank gets no order")
	reference := strings.TrimSuffix(filepath.Base(orders[0]), ".csv")
	if raw, _ := os.ReadFile(orders[0]); len(orders) != 1 || !strings.Contains(string(raw), fmt.Sprintf("%s,stranger,%s,XX00 1234 5678", reference, earned)) {
		t.Fatalf("%d orders, the first is %q", len(orders), raw)
	}
	stranger(client.ExitUsage, "may have reached the bank", "account", "payout", "cancel", reference)
	_ = first.Kill()
	if err := os.Rename(orders[0], filepath.Join(bank, "paid", reference+".csv")); err != nil {
		t.Fatal(err)
	}
	farmtest.Eventually(t, func() bool { return f.Conserved().Burned == int64(earned) }, "the payout is not confirmed")
	stranger(client.ExitDone, "paid", "account", "payout", "list")
	stranger(client.ExitDone, "40 credits are being withdrawn", "worker", "unstake", "stranger", "--keep", "60")

	deposits := 700*escrow.One + escrow.One/2
	sum := fmt.Sprintf("all balances %s = deposits %s - payouts %s", deposits-earned, deposits, earned)
	f.Audits()
	state := filepath.Join(t.TempDir(), "state")
	farmtest.Eventually(t, func() bool { return strings.Contains(f.Cli(client.ExitDone, "audit", "--state", state), sum) }, "the audit does not say %q", sum)
	says(t, client.ExitDone, sum, nil, "audit", "--farm", f.Dir, "--state", state) // it resumes
}
