package operating

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
)

// A private farm sells what its own workers have to spare. The customer pays, and has no way into the private pool.
func TestPrivateFarmSells(t *testing.T) {
	f := farmtest.New(t, "--private", "--coordinators", "1", "--workers", "6")
	f.Cli(client.ExitDone, "pool", "create", "spare", "--lane", "spot")
	f.Cli(client.ExitDone, "pool", "create", "timed", "--lane", "rate")
	for i := 1; i <= 6; i++ {
		f.Cli(client.ExitDone, "account", "mint", fmt.Sprint("worker-", i), "500")
		f.Cli(client.ExitDone, "worker", "stake", fmt.Sprint("worker-", i), "500")
	}
	key := filepath.Join(t.TempDir(), "customer")
	says(t, client.ExitDone, "", nil, "keys", "new", key)
	f.Cli(client.ExitDone, "account", "open", "customer", "--key", key)
	f.Cli(client.ExitDone, "account", "mint", "customer", "100")
	// No worker promises a finish, so nothing is paid for speed. A first build declares a minute.
	r := f.Submit(farmtest.Honest, "--pool", "spare", "--key", key, "--worth-per-minute", "0.5").Report(client.ExitDone)
	if r.Finish == nil || r.Finish.Worth-*r.Reference != farmtest.RunPay(f.Rate("worker-2"), 60_000) {
		t.Errorf("the finish is %+v, and the reference %d", r.Finish, *r.Reference)
	}
	f.CheckBuilderPay(r, "worker-2", 6)
	if left := f.Account("customer").Available; left != 100_000_000-f.CheckBill(r) {
		t.Errorf("the customer has %d left after the bill %+v", left, r.Bill)
	}
	if r := f.Submit(farmtest.Honest, "--pool", "timed", "--key", key).Report(client.ExitDone); r.Lane != "rate" || *r.Payment <= 0 {
		t.Errorf("a build of the lane %s paid %d", r.Lane, *r.Payment)
	}
	f.Cli(client.ExitDone, "keys", "token", "--name", "bazel") // a priced pool would need --total
	free := []string{"submit", "--farm", f.Dir, "--key", key, "--output", "out", t.TempDir(), "--", "true"}
	says(t, client.ExitUsage, "choose a pool with prices", nil, free...)
	f.Cli(client.ExitDone, "account", "admit", "acme", key+".pub", "--outside")
	says(t, client.ExitUsage, "is an outsider", nil, free...)
	if r := f.Submit(farmtest.Honest).Report(client.ExitDone); r.Lane != "house" || r.Payment != nil {
		t.Errorf("the farm's own build went to pool %s", r.Pool)
	}
	f.Audits()
}

// A private farm buys builds from six outsiders, which get none of its private work.
func TestPrivateFarmBuys(t *testing.T) {
	f := farmtest.New(t, "--private", "--coordinators", "1", "--workers", "3")
	f.Cli(client.ExitDone, "pool", "create", "spare", "--lane", "spot", "--own")
	f.Cli(client.ExitDone, "pool", "create", "timed", "--lane", "rate", "--shares", "spare")
	f.Cli(client.ExitDone, "account", "mint", "requester", "4000")
	for i := range 6 {
		name, dir := fmt.Sprint("vendor-", i), t.TempDir()
		says(t, client.ExitDone, "has joined", nil, "worker", "join", invite(f, "--worker", "--operator", name, "--pool", "spare", "--sponsor", "requester"), "--dir", dir, "--name", name, "--machine", name)
		w := farmtest.Play(context.Background(), "worker", "--config", filepath.Join(dir, "worker.json"))
		if err := w.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _, _ = w.Process.Signal(syscall.SIGTERM), w.Wait() })
	}
	says(t, client.ExitUsage, "is an outsider", nil, "worker", "join", invite(f, "--worker", "--operator", "vendor-0"), "--dir", t.TempDir(), "--name", "intruder")
	farmtest.Eventually(t, func() bool { return strings.Count(f.Cli(client.ExitDone, "worker", "list"), " spare ") == 6 }, "the outsiders do not register")
	for pool, prefix := range map[string]string{"spare": "vendor-", "timed": "vendor-", "": "worker-"} {
		var flags []string
		if pool != "" {
			flags = []string{"--pool", pool}
		}
		r := f.Submit(farmtest.Honest, flags...).Report(client.ExitDone)
		for _, worker := range []string{r.Winner, r.Validators[0].Worker, r.Validators[1].Worker} {
			if !strings.HasPrefix(worker, prefix) {
				t.Errorf("%s ran a build of pool %s", worker, r.Pool)
			}
		}
	}
	f.Audits()
}
