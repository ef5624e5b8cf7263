//go:build linux

package commands_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/protocol/buildsize"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/machineneeds"
)

// This is the one farm of make test. A forger wins with a low bid, is found out, and loses its stake. The requester
// gets the output of the honest workers, and a proof that holds without the farm, for these bytes alone.
// Where namespaces are refused, the farm has the sandbox process.
func TestAForgerIsCaughtAndTheOutputIsProved(t *testing.T) {
	t.Parallel()
	weak := !machineneeds.HasNamespaces(t)
	if weak {
		machineneeds.Landlock(t)
	}
	f := farmtest.NewAnywhere(t, "--misbehave", "8=forge")
	if kind := f.Kind("worker-8"); (kind == "process") != weak {
		t.Fatalf("gavel up has chosen the sandbox %q, and namespaces are refused: %v. It said %s", kind, weak, f.Said)
	}
	r := f.Submit(farmtest.Honest).Report(client.ExitDone)
	checkForgerIsSlashed(t, f, r)

	to := t.TempDir()
	output, proof := filepath.Join(to, "out", "hello"), filepath.Join(t.TempDir(), "hello.proof")
	f.Cli(client.ExitDone, "download", r.Build, "-o", to)
	if content, err := os.ReadFile(output); string(content) != "hello\n" {
		t.Fatalf("served %q, %v", content, err)
	}
	f.Cli(client.ExitDone, "prove", output, "-o", proof)
	f.Balanced()
	farmtest.CheckAudit(t, f, 1)
	f.Stop()

	verify := func(want int) {
		t.Helper()
		if code, stdout, stderr := farmtest.Call(t.Context(), "verify", output, "--proof", proof, "--farm", f.Dir); code != want {
			t.Errorf("gavel verify: exit status %d, want %d: %s%s", code, want, stdout, stderr)
		}
	}
	verify(client.ExitDone)
	if err := os.WriteFile(output, []byte("jello\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	verify(client.ExitFailed)
}

func checkForgerIsSlashed(t *testing.T, f *farmtest.Farm, r *client.Report) {
	if r.Verdict != "judged" || r.Winner != "worker-8" || *r.Payment != 0 || len(r.Panel) != 5 || len(r.Attestations) != 8 {
		t.Errorf("report: %+v", r)
	}
	if !strings.Contains(r.Reason, "out/") || !strings.Contains(r.Reason, "byte") {
		t.Errorf("the difference is not explained: %s", r.Reason)
	}
	if said := f.Cli(client.ExitFailed, "diff", r.Build); !strings.Contains(said, "one byte differs") || !strings.Contains(said, "worker-8") {
		t.Errorf("gavel diff:\n%s", said)
	}
	for _, seat := range slices.Concat(r.Validators, r.Panel) {
		if !seat.Agreed {
			t.Errorf("an honest seat is said to differ: %+v", seat)
		}
	}
	if a := f.Account("worker-8"); a.Stake >= farmtest.StartStake {
		t.Errorf("the forger keeps its stake: %+v", a)
	}
	// The builder's rate is the second price of 0.01, and 2/7 of its gap to the validators' rate. The dispute costs nothing.
	rates := map[string]int64{"builder": 12_858, "validator": 20_000}
	cost := int64(buildsize.DefaultAuctioneerFee)
	for _, run := range r.Bill.Lines {
		cost += rates[run.Role] * (20 + run.PaidMillis) / 1000
	}
	if a := f.Account("requester"); a.Available != farmtest.StartCredits-cost {
		t.Errorf("the requester paid otherwise than for any build: %+v, with the bill %+v", a, r.Bill)
	}
}
