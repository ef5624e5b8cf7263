package e2e

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"gavel/api/client"
	"gavel/cmd/gavel/account"
	"gavel/internal/testkit/farmtest"
)

// A farm of the default size takes a build, verifies it, pays for it, hands it
// out with proofs that hold without the farm, and is there again after a restart.
func TestFarmFromEndToEnd(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t)
	checkFarmFile(t, f)
	r := f.Submit(farmtest.Honest).Report(client.ExitDone)
	checkAgreed(t, r)
	checkMoney(t, f, r)
	checkDownload(t, f, r)
	checkLog(t, f, r)
	if got := f.Submit("echo no; exit 3").Report(client.ExitFailed); got.Verdict != "agreed" || got.ExitCode != 3 || !strings.Contains(got.Reason, "status 3") {
		t.Errorf("a failing command: %+v", got)
	}
	checkClusterAgrees(t, f)

	if code, _, stderr := farmtest.Call(t.Context(), "up", "--dir", f.Dir); code != client.ExitUsage || !strings.Contains(stderr, "is up already") {
		t.Errorf("a second gavel up: %d %s", code, stderr)
	}
	f.Stop()
	began := time.Now()
	if code, _, stderr := farmtest.Call(t.Context(), "status", r.Build, "--farm", f.Dir); code != client.ExitNoFarm || !strings.Contains(stderr, "gavel up --farm") || time.Since(began) > time.Minute {
		t.Errorf("a farm that is not running: %d after %v: %s", code, time.Since(began), stderr)
	}
	if code, _, stderr := farmtest.Call(t.Context(), "up", "--dir", f.Dir, "--workers", "9"); code != client.ExitUsage || !strings.Contains(stderr, "--workers=8") {
		t.Errorf("another count: %d %s", code, stderr)
	}
	f.Start()
	again := new(client.Report)
	f.Ask(again, "status", r.Build[:12])
	if again.Verdict != "agreed" || again.Winner != r.Winner || !slices.Equal(again.Outputs, r.Outputs) {
		t.Errorf("after a restart the build is %+v", again)
	}
	checkExpected(t, f, r)
	f.Balanced()
	farmtest.CheckAudit(t, f, 4)
}

// checkExpected submits the same build with digests that somebody published.
func checkExpected(t *testing.T, f *farmtest.Farm, r *client.Report) {
	t.Helper()
	good, bad := r.Outputs[0].Path+"="+r.Outputs[0].Digest.String(), r.Outputs[1].Path+"="+r.Outputs[0].Digest.String()
	got := f.Submit(farmtest.Honest, "--expect", good).Report(client.ExitDone)
	if m := got.Outputs[0].ExpectedMatch; m == nil || !*m || got.Outputs[1].ExpectedMatch != nil {
		t.Errorf("as published: %+v", got.Outputs)
	}
	got = f.Submit(farmtest.Honest, "--expect", good, "--expect", bad).Report(client.ExitUnexpected)
	if m := got.Outputs[1].ExpectedMatch; m == nil || *m || got.Verdict != "agreed" || *got.Payment == 0 || len(got.Expected) != 2 || !got.Expected[0].Match {
		t.Errorf("not as published: %+v", got)
	}
}

func checkFarmFile(t *testing.T, f *farmtest.Farm) {
	t.Helper()
	file := f.File()
	if len(file.Endpoints) != 3 || len(file.Nodes) != 11 || file.Requester.Name != "requester" {
		t.Errorf("farm.json: %+v", file)
	}
	for _, n := range file.Nodes {
		if err := syscall.Kill(n.PID, 0); err != nil {
			t.Errorf("%s (pid %d): %v", n.Name, n.PID, err)
		}
		if (n.Role == "coordinator") != (n.Address != "") {
			t.Errorf("%+v: coordinators listen, workers do not", n)
		}
	}
	if code, _, stderr := farmtest.Call(t.Context(), "keys", "show", file.ClusterKey); code != client.ExitDone {
		t.Errorf("the cluster's key: %s", stderr)
	}
	for _, secret := range []string{file.Requester.Key, file.Requester.LogKey} {
		if info, err := os.Stat(secret); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%s: %v %v", secret, info, err)
		}
	}
}

func checkAgreed(t *testing.T, r *client.Report) {
	t.Helper()
	if r.State != "settled" || r.Verdict != "agreed" || r.ExitCode != 0 || r.Winner != "worker-1" || len(r.Panel) != 0 || len(r.Attestations) != 3 {
		t.Fatalf("report: %+v", r)
	}
	// A first build declares 150 s, and offers 12.0004 for its timeout of 600 s. worker-1 has the lowest bid,
	// 0.010 × 150.02 s. The bid of worker-2, 0.011 × 150.02 s, sets the price.
	if r.ExpectedMillis != 150_000 || *r.Price != 1_500_200 || *r.Reference != 12_000_400-1_650_220 || !strings.HasPrefix(*r.Auctioneer, "coordinator-") {
		t.Errorf("the auction of %d ms: %d, %d, %s", r.ExpectedMillis, *r.Price, *r.Reference, *r.Auctioneer)
	}
	if len(r.Validators) != 2 || r.Validators[0].Operator == r.Validators[1].Operator {
		t.Errorf("validators: %+v", r.Validators)
	}
	for _, v := range r.Validators {
		if !v.Agreed || v.Worker == r.Winner || v.Digest != r.Validators[0].Digest || v.Digest.Validate() != nil {
			t.Errorf("validator: %+v", v)
		}
	}
	if len(r.Outputs) != 2 || r.Outputs[0].Path != "out/hello" || r.Outputs[1].Path != "out/sub/y" || r.Outputs[1].Size != 1 {
		t.Errorf("outputs: %+v", r.Outputs)
	}
}

func checkMoney(t *testing.T, f *farmtest.Farm, r *client.Report) {
	t.Helper()
	ledger := f.Balanced()
	// 12 founders, and nobody has minted or burned.
	if ledger.Minted != 120_000_000_000 || ledger.Burned != 0 {
		t.Errorf("minted %d, burned %d", ledger.Minted, ledger.Burned)
	}
	for _, bid := range r.Bids {
		if rate := f.Rate(bid.Worker); bid.Rate != rate || bid.Price != farmtest.RunPay(rate, r.ExpectedMillis) {
			t.Errorf("a worker with the rate %d bids %+v", rate, bid)
		}
	}
	f.CheckBuilderPay(r, "worker-2", 8)
	available := map[string]int64{"requester": farmtest.StartCredits - f.CheckBill(r), *r.Auctioneer: farmtest.StartCredits + farmtest.AuctioneerFee}
	for i, l := range r.Bill.Lines {
		// The paid time is the median of the declared time and the two other runs' times.
		if millis := max(r.Bill.Lines[(i+1)%3].WorkedMillis, r.Bill.Lines[(i+2)%3].WorkedMillis); l.PaidMillis != millis {
			t.Errorf("%+v, want a paid time of %d ms", l, millis)
		}
		available[l.Worker] = farmtest.StartCredits - farmtest.StartStake + l.Paid
	}
	for name, want := range available {
		if a, ok := ledger.Find(name); !ok || a.Available != want {
			t.Errorf("%s has %d micro-credits available, want %d", name, a.Available, want)
		}
	}
}

// checkDownload fetches the outputs and holds each attestation against them.
func checkDownload(t *testing.T, f *farmtest.Farm, r *client.Report) {
	t.Helper()
	to := filepath.Join(t.TempDir(), "outputs")
	if code, _, stderr := farmtest.Call(t.Context(), "download", r.Build[:8], "--farm", f.Dir, "-o", to); code != client.ExitDone {
		t.Fatalf("download: %d %s", code, stderr)
	}
	hello := filepath.Join(to, "out", "hello")
	info, err := os.Stat(hello)
	if content, readErr := os.ReadFile(hello); err != nil || readErr != nil || string(content) != "hello\n" || info.Mode()&0o100 == 0 {
		t.Errorf("out/hello: %q %v %v %v", content, info, err, readErr)
	}
	if err := os.WriteFile(hello, []byte("edited"), 0o755); err != nil {
		t.Fatal(err)
	}
	f.Cli(client.ExitDone, "download", r.Build, "-o", to)
	if content, err := os.ReadFile(hello); string(content) != "hello\n" {
		t.Errorf("after a download over a download, out/hello has %q: %v", content, err)
	}
	forged := filepath.Join(t.TempDir(), "forged")
	if err := os.WriteFile(forged, []byte("hellp\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	for i, bundle := range r.Attestations {
		key := strings.TrimSuffix(bundle, ".sigstore.json") + ".pub"
		if filepath.Dir(bundle) != filepath.Join(f.Dir, "attestations", r.Build) {
			t.Errorf("%s is not where it is looked for", bundle)
		}
		if code, out, stderr := farmtest.Call(t.Context(), "verify", bundle, hello, "--key", key, "--farm", f.Dir); code != client.ExitDone || !strings.Contains(out, "SIMULATED") {
			t.Errorf("verify: %d %s%s", code, out, stderr)
		}
		if code, _, stderr := farmtest.Call(t.Context(), "verify", bundle, forged, "--key", key); code != client.ExitFailed || !strings.Contains(stderr, "NOT verified") {
			t.Errorf("verify of another file: %d %s", code, stderr)
		}
		other := strings.TrimSuffix(r.Attestations[(i+1)%3], ".sigstore.json") + ".pub"
		if code, _, _ := farmtest.Call(t.Context(), "verify", bundle, hello, "--key", other); code != client.ExitFailed {
			t.Errorf("verify with another key: %d", code)
		}
	}
}

func checkLog(t *testing.T, f *farmtest.Farm, r *client.Report) {
	t.Helper()
	if code, out, stderr := farmtest.Call(t.Context(), "logs", "-f", r.Build, "--farm", f.Dir); code != client.ExitDone || out != "building\n" {
		t.Errorf("logs: %d %q %s", code, out, stderr)
	}
}

// checkClusterAgrees holds nodes at one index to one state hash.
func checkClusterAgrees(t *testing.T, f *farmtest.Farm) {
	t.Helper()
	c := f.Led()
	hashes := make(map[uint64]string)
	for _, n := range c.Nodes {
		if known, ok := hashes[n.Index]; ok && known != n.StateHash {
			t.Errorf("at index %d the states differ: %+v", n.Index, c.Nodes)
		}
		hashes[n.Index] = n.StateHash
	}
	if len(c.Nodes) != 3 || c.Term == 0 {
		t.Errorf("cluster: %+v", c)
	}
}

// If the farm cannot build something, it refuses it before anything runs, and this costs
// nothing.
func TestRefusalsCostNothing(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--coordinators", "1", "--workers", "6")
	image := "sha256:" + strings.Repeat("ab", 32)
	project := t.TempDir()
	for name, c := range map[string]struct {
		flags []string
		says  string
	}{
		"unknown image":     {[]string{"--image", image}, "gavel image add"},
		"low price":         {[]string{"--max-price", "0.02"}, "--max-price 0.02 is below 0.0204"}, // the pay for one second
		"high budget":       {[]string{"--budget", "20000"}, "does not cover"},
		"many validators":   {[]string{"--validators", "4"}, "too few independent validators"},
		"few validators":    {[]string{"--validators", "1"}, "too few independent validators"},
		"low budget":        {[]string{"--budget", "0.07"}, "a budget of 0.07 is below 0.0712"}, // three such runs, and the auction
		"a secret":          {[]string{"--env", "API_TOKEN=x"}, "carry no secrets"},
		"value beyond odds": {[]string{"--value-at-risk", "9999999"}, "too few independent validators"},
	} {
		code, _, stderr := farmtest.Call(t.Context(), append(append([]string{"submit", "--farm", f.Dir, "--output", "out"}, c.flags...), project, "--", "true")...)
		free := strings.Contains(stderr, "you pay nothing") || strings.Contains(stderr, "Nothing was submitted")
		if code != client.ExitUsage || !strings.Contains(stderr, c.says) || !free {
			t.Errorf("%s: exit status %d: %s", name, code, stderr)
		}
	}
	if code, _, stderr := farmtest.Call(t.Context(), "status", "0123456789", "--farm", f.Dir); code != client.ExitUsage || !strings.Contains(stderr, "begins with") {
		t.Errorf("an unknown build: %d %s", code, stderr)
	}
	ledger := f.Balanced()
	if a, _ := ledger.Find("requester"); a.Available != 10_000_000_000 {
		t.Errorf("the requester has %d micro-credits left", a.Available)
	}
	for _, args := range [][]string{{"account", "mint", "requester", "5"}, {"account", "burn", "worker-3", "2.5"}} {
		r := new(account.LedgerReport)
		f.Ask(r, args...)
		if !r.Balanced() {
			t.Errorf("%q: %+v", args, r)
		}
	}
	if code, _, stderr := farmtest.Call(t.Context(), "account", "grant", "requester", "1", "--farm", f.Dir); code != client.ExitUsage || !strings.Contains(stderr, "0 credits available") {
		t.Errorf("a grant from an empty treasury: %d %s", code, stderr)
	}
	if ledger := f.Balanced(); ledger.Minted != 80_005_000_000 || ledger.Burned != 2_500_000 {
		t.Errorf("minted %d, burned %d", ledger.Minted, ledger.Burned)
	}
}

// One owner's farm knows no prices, and shows none.
func TestHousePool(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--private", "--coordinators", "1", "--workers", "3")
	s := f.Submit(farmtest.Honest)
	r := s.Report(client.ExitDone)
	if r.Verdict != "agreed" || r.Price != nil || r.Payment != nil || r.Reference != nil || r.Auctioneer != nil || len(r.Validators) != 2 {
		t.Errorf("report: %+v", r)
	}
	for _, word := range []string{"price", "payment", "reference", "auctioneer", "credit", "bid"} {
		if text := s.Stdout.String() + s.Stderr.String(); strings.Contains(text, word) {
			t.Errorf("%q is in what was printed: %s", word, text)
		}
	}
	if code, _, stderr := farmtest.Call(t.Context(), "submit", "--farm", f.Dir, "--max-price", "5", "--output", "out", t.TempDir(), "--", "true"); code != client.ExitUsage || !strings.Contains(stderr, "is private and has no prices") {
		t.Errorf("a price in a house pool: %d %s", code, stderr)
	}
	buildsByBlake3(t, f.File().Endpoints[0])
	if code, out, stderr := farmtest.Call(t.Context(), "status", "--farm", f.Dir); code != client.ExitDone || !strings.HasPrefix(out, r.Build[:12]+"  agreed  out") || strings.Count(out, "\n") != 1 {
		t.Errorf("the list of builds: %d %s%s", code, out, stderr)
	}
}
