package farmtest

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"gavel/api/client"
	"gavel/cmd/gavel/account"
	"gavel/cmd/gavel/market"
)

// InOneEpoch submits n builds to a new pool of a pricing, and again to another with
// an epoch twice as long, should the first be over before all have been submitted.
// It returns how many pools that took, the last one's name, and its builds.
func (f *Farm) InOneEpoch(pricing string, n int, epoch time.Duration) (pools int, pool string, reports []*client.Report) {
	f.T.Helper()
	for longest := 8 * epoch; epoch <= longest; epoch *= 2 {
		pools++
		pool = fmt.Sprintf("batch-%s-%s", pricing, epoch)
		f.Cli(client.ExitDone, "pool", "create", pool, "--lane", "batch", "--pricing", pricing, "--reserve", "3", "--epoch", epoch.String())
		f.Cli(client.ExitDone, "account", "mint", "requester", "8000")
		reports = f.burst(pool, n)
		late := 0
		for _, r := range reports {
			if r.Epoch != 1 {
				late++
			}
		}
		if late == 0 {
			return pools, pool, reports
		}
		f.T.Logf("%d of %d builds came after an epoch of %s", late, n, epoch)
	}
	f.T.Fatal("this machine is too slow")
	return 0, "", nil
}

// Cli runs a subcommand on the farm and wants an exit status.
func (f *Farm) Cli(code int, args ...string) string {
	f.T.Helper()
	got, stdout, stderr := Call(f.T.Context(), append(args, "--farm", f.Dir)...)
	if got != code {
		f.T.Fatalf("gavel %s: exit status %d, want %d: %s%s", strings.Join(args, " "), got, code, stdout, stderr)
	}
	return stdout
}

// Recomputed runs pool verify, which must find everything as recorded and name
// the things given.
func (f *Farm) Recomputed(pool string, things ...string) {
	f.T.Helper()
	var checks []market.PoolCheck
	f.Ask(&checks, "pool", "verify", pool)
	text := ""
	for _, c := range checks {
		if !c.OK {
			f.T.Errorf("pool verify %s: %s: %s", pool, c.What, c.Detail)
		}
		text += c.What + "\n"
	}
	for _, want := range things {
		if !strings.Contains(text, want) {
			f.T.Errorf("pool verify %s recomputed no %q, only\n%s", pool, want, text)
		}
	}
}

// burst submits n builds of one small action to a pool, and waits until all have
// settled.
func (f *Farm) burst(pool string, n int) []*client.Report {
	f.T.Helper()
	project := f.T.TempDir()
	if err := os.WriteFile(filepath.Join(project, "build.sh"), []byte(Honest), 0o644); err != nil {
		f.T.Fatal(err)
	}
	reports := make([]*client.Report, n)
	var wg sync.WaitGroup
	places := make(chan struct{}, 16)
	for i := range n {
		wg.Go(func() {
			places <- struct{}{}
			defer func() { <-places }()
			code, stdout, stderr := Call(f.T.Context(), "submit", "--farm", f.Dir, "--json", "--pool", pool, "--output", "out", "--detach", project, "--", "sh", "build.sh")
			r := new(client.Report)
			if err := json.Unmarshal([]byte(stdout), r); code != client.ExitDone || err != nil {
				f.T.Errorf("submit: exit status %d, %v: %s%s", code, err, stdout, stderr)
				return
			}
			reports[i] = r
		})
	}
	wg.Wait()
	if f.T.Failed() {
		f.T.FailNow()
	}
	for i, r := range reports {
		reports[i] = f.Until(r.Build, func(r *client.Report) bool { return r.State == "settled" })
	}
	return reports
}

// Bidders makes n accounts with credits and returns the paths of their keys, by name.
func (f *Farm) Bidders(n int) map[string]string {
	f.T.Helper()
	out := map[string]string{}
	for i := range n {
		name := fmt.Sprintf("team-%d", i+1)
		path := filepath.Join(f.Dir, "keys", name)
		if code, _, stderr := Call(f.T.Context(), "keys", "new", path); code != client.ExitDone {
			f.T.Fatalf("keys: %s", stderr)
		}
		f.Cli(client.ExitDone, "account", "open", name, "--key", path)
		f.Cli(client.ExitDone, "account", "mint", name, "1000")
		out[name] = path
	}
	return out
}

// Balances are the accounts by name.
func (f *Farm) Balances(names map[string]string) map[string]account.AccountReport {
	f.T.Helper()
	r := new(account.LedgerReport)
	f.Ask(r, "account")
	out := map[string]account.AccountReport{}
	for name := range names {
		a, _ := r.Find(name)
		out[name] = a
	}
	return out
}

// ServesItsHolder builds for a lease's holder and for others, for whom a leased worker only validates.
func (f *Farm) ServesItsHolder(leased, key string) {
	f.T.Helper()
	if got := f.Submit(Honest, "--pool", "ahead", "--key", key).Report(client.ExitDone); got.Winner != leased || *got.Payment != 0 || len(got.Bids) != 0 {
		f.T.Errorf("the holder's build went to %s for %d, the lease is of %s", got.Winner, *got.Payment, leased)
	}
	for _, pool := range []string{"ahead", "default", "ahead"} {
		got := f.Submit(Honest, "--pool", pool).Report(client.ExitDone)
		if got.Winner == leased {
			f.T.Errorf("%s is leased and built for another: %+v", leased, got)
		}
	}
}
