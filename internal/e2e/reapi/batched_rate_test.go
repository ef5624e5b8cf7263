package reapi

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"

	"gavel/api/client"
	"gavel/cmd/gavel/account"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/longtest"
	"gavel/raftfsm/escrow"
)

// billed checks a bill against the rules, computed again from the times that the workers have reported.
func billed(t *testing.T, r *client.Report, atLeastMillis int64) {
	t.Helper()
	if r.Bill == nil || len(r.Bill.Lines) != 3 {
		t.Fatalf("the bill of %+v is %+v", r, r.Bill)
	}
	var total int64
	for i, l := range r.Bill.Lines {
		times := []int64{r.ExpectedMillis, r.Bill.Lines[(i+1)%3].WorkedMillis, r.Bill.Lines[(i+2)%3].WorkedMillis}
		slices.Sort(times)
		pay := l.Rate * (times[1] + 20) / 1000 // one core, and the fixed part
		if l.WorkedMillis < atLeastMillis || l.Paid != pay || l.Earned != pay || l.Rate > 20_000 || i > 0 && l.Rate != 20_000 {
			t.Errorf("%+v, with %d ms declared; want a pay of %d", l, r.ExpectedMillis, pay)
		}
		total += pay
	}
	if r.Bill.Total != total {
		t.Errorf("the requester paid %d, and the workers got %d", r.Bill.Total, total)
	}
}

func TestARatePoolChargesForTime(t *testing.T) {
	longtest.Long(t)
	f := farmtest.New(t, "--coordinators", "1", "--workers", "6")
	project := t.TempDir()
	command := func(verb, script string, flags ...string) []string {
		return slices.Concat([]string{verb, "--farm", f.Dir, "--output", "out", project}, flags, []string{"--", "sh", "-c", script + "; cp in out"})
	}
	run := func(t *testing.T, into any, code int, verb, script string, flags ...string) (said string) {
		t.Helper()
		got, stdout, stderr := farmtest.Call(t.Context(), command(verb, script, append(flags, "--json")...)...)
		if got != code || into != nil && json.Unmarshal([]byte(stdout), into) != nil {
			t.Fatalf("gavel %s %v: exit status %d, want %d: %s%s", verb, flags, got, code, stdout, stderr)
		}
		return stderr
	}
	edit := func(content string) {
		if err := os.WriteFile(filepath.Join(project, "in"), []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	balance := func() int64 { // the bonds of the workers' first asks may still be held
		accounts := f.Conserved().Accounts
		return int64(accounts[slices.IndexFunc(accounts, func(a account.AccountReport) bool { return a.Name == "requester" })].Available)
	}
	edit("first")
	// Runs of this pool are stopped after 4 times their declared time, however short that is.
	f.Cli(client.ExitDone, "pool", "create", "strict", "--lane", "rate", "--floor", "0s")

	t.Run("bills", func(t *testing.T) {
		before, spent := balance(), int64(0)
		for _, millis := range []int64{50, 500, 2000} {
			r := new(client.Report)
			run(t, r, client.ExitDone, "submit", fmt.Sprint("sleep ", float64(millis)/1000), "--pool", "rate", "--verify", "0.01%") // a guess is sampled
			billed(t, r, millis)
			spent += r.Bill.Total
			if text := f.Cli(client.ExitDone, "status", r.Build); r.ExpectedMillis != 60_000 || !strings.Contains(text, fmt.Sprintf(" s + 0.02 s) = %v\n", escrow.Credits(*r.Payment))) {
				t.Errorf("%d ms are declared, and gavel status says\n%s", r.ExpectedMillis, text)
			}
		}
		if after := balance(); before-after != spent {
			t.Errorf("the bills are %d together, and the account has lost %d", spent, before-after)
		}
	})

	t.Run("history", func(t *testing.T) {
		edit("second")
		q, r := new(client.Quote), new(client.Report)
		run(t, q, client.ExitDone, "quote", "sleep 2", "--pool", "rate")
		run(t, r, client.ExitDone, "submit", "sleep 2", "--pool", "rate")
		billed(t, r, 2000)
		if q.Basis != "earlier builds" || q.ExpectedMillis < 2000 || q.ExpectedMillis != r.ExpectedMillis || q.Expected != q.Rate*(q.ExpectedMillis+20)/1000+2*20*(q.ExpectedMillis+20) {
			t.Errorf("the quote is %+v, and the build declares %d ms", q, r.ExpectedMillis)
		}
		run(t, q, client.ExitDone, "quote", "sleep 2", "--pool", "rate", "--key", f.Bidders(1)["team-1"])
		if q.Basis != "guess" {
			t.Errorf("another account is quoted %+v", q)
		}
		cached := new(client.Report)
		run(t, cached, client.ExitDone, "submit", "sleep 2", "--pool", "rate", "--cache", "--expect-time", "9s")
		if cached.Build != r.Build {
			t.Error("another size loses the cached result")
		}
		if said := run(t, nil, client.ExitUsage, "submit", "true", "--pool", "rate", "--max-price", "1"); !strings.Contains(said, "--max-price 1 is below 4.8004") {
			t.Errorf("a low price: %s", said)
		}
	})

	t.Run("stopped", func(t *testing.T) {
		first, last, again := new(client.Report), new(client.Report), new(client.Report)
		// The budget covers a run of 0.4 s, and no longer one after it.
		run(t, first, client.ExitUnverified, "submit", "sleep 1.5", "--pool", "strict", "--expect-time", "100ms", "--budget", "0.1008")
		if !first.Stopped() || first.Bill.Total == 0 || !strings.Contains(first.Reason, "not submitted again") || strings.Contains(first.Reason, "timeout") {
			t.Fatalf("with a small budget: %+v", first)
		}
		run(t, again, client.ExitDone, "submit", "sleep 1.5", "--pool", "strict", "--expect-time", "250ms", "--cache", "--detach")
		if again.Build == first.Build {
			t.Fatal("the stopped build answers from the cache")
		}
		id := again.Build
		f.Ask(last, "wait", id)
		if len(last.Replaces) == 0 || last.Replaces[0].Build != id || last.Status != "exited" || len(last.Outputs) != 1 {
			t.Fatalf("gavel wait: %+v", last)
		}
		f.Ask(again, "wait", id)
		if again.Build != last.Build {
			t.Error("a second gavel wait pays for another build")
		}
	})

	t.Run("front end", func(t *testing.T) {
		token := f.Cli(client.ExitDone, "keys", "token", "--total", "50")
		for way, r := range map[string]*remote{"proxy": dial(t, f.Proxy()), "token": dial(t, f.File().Endpoints[0], grpc.WithPerRPCCredentials(withToken(token)))} {
			for id := range r.batch(t, way, 12) {
				report := new(client.Report)
				f.Ask(report, "status", id)
				if report.Pool != "rate" || report.Bill == nil {
					t.Errorf("%s: %+v", way, report)
				}
			}
		}
		r := dial(t, f.Proxy("--pool", "strict"))
		r.batch(t, "short", 1)
		if a := r.command(t, &repb.Command{Arguments: []string{"/bin/sh", "-c", "sleep 2; echo whole"}}); a == nil || a.Result.ExitCode != 0 || string(a.Result.StdoutRaw) != "whole\n" {
			t.Errorf("an action that takes longer than its kind: %v", a)
		}
	})
	f.Audits()
}
