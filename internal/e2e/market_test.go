package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"

	"gavel/api/client"
	"gavel/cmd/gavel/market"
	"gavel/internal/testkit/farmtest"
	"gavel/raftfsm/escrow"
)

// Four teams bid for a worker in a candle auction. The closing time is drawn when the ending
// period is over, and lies in it. Until then all amounts stay reserved, and then the losers
// get theirs back. The leased worker serves only its holder.
func playCandleAuction(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--coordinators", "1")
	teams := f.Bidders(4)
	f.Cli(client.ExitDone, "pool", "create", "ahead", "--lane", "lease", "--period", "30s", "--opening", "4s", "--ending", "8s", "--samples", "16", "--slots", "2", "--reserve", "1")
	bid := func(code, team, last, price int) {
		t.Helper()
		f.Cli(code, "lease", "bid", "--pool", "ahead", "--key", teams[fmt.Sprintf("team-%d", team)], "--first", "1", "--last", fmt.Sprint(last), "--price", fmt.Sprint(price))
	}
	for i := range 4 {
		bid(client.ExitDone, i+1, 1+i, 2+i)
	}
	bid(client.ExitUsage, 1, 4, 5)                                                                                                       // does not beat team 4
	f.Cli(client.ExitUsage, "lease", "bid", "--pool", "ahead", "--key", teams["team-1"], "--first", "3", "--last", "3", "--price", "90") // leaves a gap to period 1
	var leases market.LeaseReport
	reserved := map[string]int64{"team-1": 2, "team-2": 6, "team-3": 12, "team-4": 20}
	late := 0
	for deadline := time.Now().Add(farmtest.FarmTimeout); time.Now().Before(deadline); time.Sleep(250 * time.Millisecond) {
		f.Ask(&leases, "lease", "list", "--pool", "ahead")
		if leases.Closed != nil {
			break
		}
		if leases.State == "ending" && late < 3 { // team 1 raises for all periods, again and again
			late++
			bid(client.ExitDone, 1, 4, 5+late)
			reserved["team-1"] += 4 * int64(5+late)
		}
		held := f.Balances(teams)
		f.Ask(&leases, "lease", "list", "--pool", "ahead")
		if leases.Closed != nil {
			break
		}
		for name, a := range held {
			if a.Held != reserved[name]*int64(escrow.One) {
				t.Fatalf("before the close %s has %d reserved, its bids come to %d credits", name, a.Held, reserved[name])
			}
		}
	}
	c := leases.Closed
	if c == nil || late != 3 || len(c.Bids) != 7 {
		t.Fatalf("the auction never closed, or lacks bids: %+v", leases)
	}
	if c.ClosedAt < c.EndingAt || c.ClosedAt >= c.EndedAt {
		t.Errorf("it closed at %d, its ending period went from %d to %d", c.ClosedAt, c.EndingAt, c.EndedAt)
	}
	f.Recomputed("ahead", "auction 1: the draw", "auction 1: its close", "auction 1: its winners", "auction 1: its worker")
	if len(c.Won) != 1 || c.Worker == "" || len(leases.Reservations) != 1 {
		t.Fatalf("won: %+v", c)
	}
	// By hand: of the bids in time the last for all four periods was the best.
	best := market.RangeReport{}
	for _, b := range c.Bids {
		if b.Last == 4 && !b.Void {
			best = b.RangeReport
		}
	}
	if c.Won[0] != best {
		t.Errorf("%+v won, the best bid in time was %+v", c.Won[0], best)
	}
	for name, a := range f.Balances(teams) {
		price := best.PerPeriod
		switch {
		case name != best.Bidder && (a.Held != 0 || a.Available != 1000*int64(escrow.One)):
			t.Errorf("%s lost and has not got everything back: %+v", name, a)
		case name == best.Bidder && (a.Held != 4*price || a.Available != 1000*int64(escrow.One)-4*price):
			t.Errorf("%s won at %d a period and has %+v: four periods are reserved, and paid when they are over", name, price, a)
		}
	}
	f.ServesItsHolder(c.Worker, teams[best.Bidder])
	f.Conserved()
}

// Slots go to tickets by draws that anyone can make again; both ticket rules
// move money as they say.
func playLottery(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--coordinators", "1")
	teams := f.Bidders(2)
	treasury := func() int64 {
		a, _ := f.Conserved().Find("treasury") // amounts are reserved for tickets meanwhile
		return a.Available
	}
	for _, c := range []struct {
		rule          string
		atOnce, least int64 // micro-credits in the treasury after three tickets were bought, and at least after two slots were used
	}{{"all-pay", 1_500_000, 1_500_000}, {"winner-pays", 0, 1_000_000}} {
		pool := "free-" + c.rule
		before := treasury()
		f.Cli(client.ExitDone, "pool", "create", pool, "--lane", "lottery", "--ticket", "0.5", "--rule", c.rule, "--lookahead", "1", "--slot", "2s")
		f.Cli(client.ExitDone, "ticket", "buy", "2", "--pool", pool, "--key", teams["team-1"])
		f.Cli(client.ExitDone, "ticket", "buy", "1", "--pool", pool, "--key", teams["team-2"])
		if got := treasury() - before; got != c.atOnce {
			t.Errorf("%s: the treasury took %d when tickets were bought, want %d", c.rule, got, c.atOnce)
		}
		// Both wait at the same time: a slot whose owner has nothing to build goes to the next
		// one.
		waiting := []*farmtest.Submission{f.Submit(farmtest.Honest, "--pool", pool, "--key", teams["team-1"]), f.Submit(farmtest.Honest, "--pool", pool, "--key", teams["team-2"])}
		for _, s := range waiting {
			r := s.Report(client.ExitDone)
			if r.Verdict != "agreed" || *r.Payment != 1_000_000 || r.Slot == 0 {
				t.Errorf("%s: report: %+v", c.rule, r)
			}
		}
		if got := treasury() - before; got < c.least || got > 1_500_000 {
			t.Errorf("%s: the treasury has %d after slots were used, want %d to three tickets' price", c.rule, got, c.least)
		}
		f.Recomputed(pool, "lottery draw 1: the draw", "lottery draw 1: its owners")
		file := filepath.Join(t.TempDir(), "draw.json")
		if err := os.WriteFile(file, []byte(f.Cli(client.ExitDone, "ticket", "list", "--pool", pool, "--draw", "1")), 0o644); err != nil {
			t.Fatal(err)
		}
		if code, _, stderr := farmtest.Call(t.Context(), "lab", "clear", "--check", file); code != client.ExitDone {
			t.Errorf("%s: lab clear --check: %s", c.rule, stderr)
		}
	}
	f.Cli(client.ExitUsage, "submit", "--pool", "free-all-pay", "--max-price", "3", "--output", "out", t.TempDir(), "--", "true")
}

// Moving up in the queue costs what the next build behind offers. The treasury's income is
// shared equally among the workers.
func playPriorityIsPaidAndSmoothed(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--coordinators", "1", "--treasury", "smooth", "--workers", "6")
	project := t.TempDir()
	if err := os.WriteFile(filepath.Join(project, "build.sh"), []byte("sleep 1; echo x > out"), 0o644); err != nil {
		t.Fatal(err)
	}
	var ids []string
	for i := range 14 { // more than six workers take at once
		code, stdout, stderr := farmtest.Call(t.Context(), "submit", "--farm", f.Dir, "--json", "--priority", fmt.Sprint(i%5), "--output", "out", "--detach", project, "--", "sh", "build.sh")
		r := new(client.Report)
		if err := json.Unmarshal([]byte(stdout), r); code != client.ExitDone || err != nil {
			t.Fatalf("submit: exit status %d, %v: %s", code, err, stderr)
		}
		ids = append(ids, r.Build)
	}
	charged := int64(0)
	for _, id := range ids {
		r := f.Until(id, func(r *client.Report) bool { return r.State == "settled" })
		if r.Verdict != "agreed" || r.PriorityCharge > r.Priority {
			t.Errorf("report: %+v", r)
		}
		charged += r.PriorityCharge
	}
	if charged == 0 {
		t.Error("nobody waited: the test shows nothing")
	}
	if left := f.Account("treasury").Available; left >= 6*100_000 { // six parts of at least 0.1 credits
		t.Errorf("the treasury keeps %d of %d micro-credits", left, charged)
	}
	f.Balanced()
}

// A worker that has built an action before sells the result, while others bid to build it.
// Workers that are too slow to bid are not asked.
func playFinishedResultsCompeteWithSlots(t *testing.T) {
	t.Parallel()
	const price, tries = 400_000, 4
	f := farmtest.New(t, "--coordinators", "1", "--finished-price", "0.4")
	made := map[string]bool{} // by whom
	var output digest.Digest
	for try := range tries {
		r := f.Submit(farmtest.Honest).Report(client.ExitDone)
		finished := 0
		for _, b := range r.Bids {
			if b.Finished != made[b.Worker] || b.Finished && b.Price != price {
				t.Errorf("try %d: having built it: %v, %s bids %+v", try, made[b.Worker], b.Worker, b)
			}
			if b.Finished {
				finished++
			}
		}
		if r.Verdict != "agreed" || finished > 0 && (r.Price == nil || *r.Price != price) || output != "" && r.Outputs[0].Digest != output {
			t.Errorf("try %d: %+v", try, r)
		}
		if 0 < finished && finished < len(r.Bids) {
			f.Balanced()
			return
		}
		output, made[r.Winner] = r.Outputs[0].Digest, true
		for _, v := range r.Validators {
			made[v.Worker] = true
		}
	}
	t.Errorf("in %d builds no finished result was offered beside a slot", tries)
}

// A farm with a second pool was never ready again after a restart. It is, and an
// epoch, an auction and a lottery that it was in the middle of go on.
func playRestartInTheMiddleOfMarkets(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t)
	teams := f.Bidders(1)
	f.Cli(client.ExitDone, "pool", "create", "burst", "--lane", "batch", "--reserve", "3", "--epoch", "10s")
	f.Cli(client.ExitDone, "pool", "create", "ahead", "--lane", "lease", "--period", "30s", "--opening", "4s", "--ending", "4s", "--slots", "2")
	f.Cli(client.ExitDone, "pool", "create", "free", "--lane", "lottery", "--ticket", "0.5")
	f.Cli(client.ExitDone, "lease", "bid", "--pool", "ahead", "--key", teams["team-1"], "--last", "2", "--value", "30")
	project := t.TempDir()
	if err := os.WriteFile(filepath.Join(project, "build.sh"), []byte(slow), 0o644); err != nil {
		t.Fatal(err)
	}
	var ids []string
	for range 12 {
		code, stdout, stderr := farmtest.Call(t.Context(), "submit", "--farm", f.Dir, "--json", "--pool", "burst", "--output", "out", "--detach", project, "--", "sh", "build.sh")
		r := new(client.Report)
		if err := json.Unmarshal([]byte(stdout), r); code != client.ExitDone || err != nil {
			t.Fatalf("submit: exit status %d, %v: %s", code, err, stderr)
		}
		ids = append(ids, r.Build)
	}
	f.Cli(client.ExitDone, "ticket", "buy", "2", "--pool", "free")
	f.Stop()
	f.Start()
	for _, id := range ids {
		if r := f.Until(id, func(r *client.Report) bool { return r.State == "settled" }); r.Verdict != "agreed" {
			t.Errorf("report: %+v", r)
		}
	}
	if r := f.Submit(farmtest.Honest, "--pool", "free").Report(client.ExitDone); r.Slot == 0 {
		t.Errorf("report: %+v", r)
	}
	var leases market.LeaseReport
	for deadline := time.Now().Add(farmtest.FarmTimeout); time.Now().Before(deadline) && leases.Closed == nil; time.Sleep(250 * time.Millisecond) {
		f.Ask(&leases, "lease", "list", "--pool", "ahead")
	}
	if leases.Closed == nil || len(leases.Closed.Won) != 1 {
		t.Errorf("the auction never closed: %+v", leases)
	}
	f.Recomputed("burst", "prices by vcg")
	f.Recomputed("ahead", "its winners")
	f.Recomputed("free", "its owners")
	f.Conserved()
}
