package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"gavel/api/client"
	"gavel/internal/farmdir/newfarm"
	"gavel/internal/testkit/cheat"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/machineneeds"
)

// slow takes long enough to be killed in the middle of.
const slow = "sleep 2; mkdir -p out; echo hello > out/hello\n"

// A validator loses its stake if it commits to a result that it did not build, or if its
// opening cannot be decrypted. The result does not change.
func playDishonestValidators(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{cheat.Lazy, cheat.Garble} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			f := farmtest.New(t, "--coordinators", "1", "--misbehave", "8="+kind)
			r := f.Involving(t, "worker-8")
			if r.Verdict != "judged" || r.Winner != "worker-1" {
				t.Errorf("report: %+v", r)
			}
			f.CheckBuilderPay(r, "worker-2", 8)
			if a := f.Account("worker-8"); a.Stake >= farmtest.StartStake {
				t.Errorf("it keeps its stake: %+v", a)
			}
		})
	}
}

// A copier commits to a guess. For a new action the guess is wrong, and a right guess does no
// harm.
func playCopierGainsNothing(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--coordinators", "1", "--misbehave", "8=copy")
	r := f.Involving(t, "worker-8")
	if len(r.Outputs) != 2 || r.Winner != "worker-1" {
		t.Errorf("report: %+v", r)
	}
	f.CheckBuilderPay(r, "worker-2", 8)
	if a := f.Account("worker-8"); r.Verdict == "judged" && a.Stake >= farmtest.StartStake {
		t.Errorf("it keeps its stake: %+v", a)
	}
}

// A validator that has the right digest and not the bytes is fined, and no statement counts it. A result without
// bytes has nothing to salt, and its attestation says so.
func playParrotConfirmsNothing(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--misbehave", "8=parrot")
	r := f.Involving(t, "worker-8")
	fine := 4 * farmtest.RunPay(farmtest.ValidatorRate, f.Line(r, "worker-8").PaidMillis)
	if r.Verdict != "agreed" || len(r.Attestations) != 2 || !slices.Equal(r.Fined, []client.Fine{{Worker: "worker-8", Amount: fine, LackedBytes: true}}) {
		t.Errorf("report: %+v", r)
	}
	for _, seat := range r.Validators {
		if parrot := seat.Worker == "worker-8"; seat.Agreed == parrot || seat.LackedBytes != parrot {
			t.Errorf("seat: %+v", seat)
		}
	}
	if a := f.Account("worker-8"); a.Available+a.Stake != farmtest.StartCredits-fine {
		t.Errorf("it has not paid the fine, or has earned a fee: %+v", a)
	}
	to := t.TempDir()
	f.Cli(client.ExitDone, "download", r.Build, "-o", to)
	f.Cli(client.ExitUnverified, "verify", r.Summary, to+"/out/hello") // the parrot does not count
	if said := f.Cli(client.ExitDone, "verify", r.Summary, to+"/out/hello", "--validators", "1", "--json"); !strings.Contains(said, "GAVEL_REPRODUCED_1") {
		t.Errorf("gavel verify:\n%s", said)
	}
	if r.Guessable {
		t.Error("a result with bytes is said to be guessable")
	}
	stamp := f.Submit("mkdir -p out; : > out/stamp\n").Report(client.ExitDone)
	f.Cli(client.ExitDone, "download", stamp.Build, "-o", to+"/stamp")
	if _, said, stderr := farmtest.Call(t.Context(), "verify", stamp.Summary, to+"/stamp/out/stamp", "--farm", f.Dir); !stamp.Guessable || len(stamp.Fined) > 0 || !strings.Contains(said, "rebuilds prove little") {
		t.Errorf("an empty stamp: %+v\n%s%s", stamp, said, stderr)
	}
	f.Audits()
}

// A winner that withholds its outputs is not needed: a validator delivers them.
func playWithheldOutputsComeFromAnother(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--coordinators", "1", "--misbehave", "1=withhold")
	if r := f.Submit(farmtest.Honest).Report(client.ExitDone); r.Verdict != "agreed" || r.Winner != "worker-1" || len(r.Outputs) != 2 || len(r.Attestations) != 3 {
		t.Errorf("report: %+v", r)
	}
	f.Balanced()
}

// If a winner dies at its start, the next bidder builds, and its own bid is the second price. That is what the requester would have paid.
func playCrashedWinnerIsSucceeded(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--coordinators", "1", "--misbehave", "1=crash")
	r := f.Submit(farmtest.Honest).Report(client.ExitDone)
	if r.Verdict != "agreed" || r.Winner != "worker-2" {
		t.Errorf("report: %+v", r)
	}
	f.CheckBuilderPay(r, "worker-2", 8)
	if a := f.Account("requester"); a.Available != farmtest.StartCredits-f.CheckBill(r) {
		t.Errorf("the requester: %+v", a)
	}
	if text := f.Said.String(); strings.Count(text, "worker-1 (pid") != 1 {
		t.Errorf("gavel up said %q of the death", text)
	}
}

// kill -9 of the leader, of the winner and of a validator in the middle of a
// build: it settles, exactly once, without an error at the requester.
func TestKillsInTheMiddleOfABuild(t *testing.T) {
	t.Parallel()
	running := func(r *client.Report) bool { return r.State == "running" }
	validating := func(r *client.Report) bool { return r.State == "validating" && len(r.Validators) > 0 }
	type death struct {
		name   string
		when   func(*client.Report) bool
		victim func(*farmtest.Farm, *client.Report) string
	}
	for _, c := range longtest.Some(t, 2, []death{
		{"leader while the winner builds", running, func(f *farmtest.Farm, _ *client.Report) string { return f.Leader() }},
		{"leader while others validate", validating, func(f *farmtest.Farm, _ *client.Report) string { return f.Leader() }},
		{"winner", running, func(_ *farmtest.Farm, r *client.Report) string { return r.Winner }},
		{"validator", validating, func(_ *farmtest.Farm, r *client.Report) string { return r.Validators[0].Worker }},
	}) {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			f := farmtest.New(t)
			s := f.Submit(slow)
			victim := c.victim(f, f.Until(s.ID(), c.when))
			f.Kill(victim)
			r := s.Report(client.ExitDone)
			if r.Verdict != "agreed" || r.Winner == victim || len(r.Validators) != 2 {
				t.Errorf("%s was killed: %+v", victim, r)
			}
			for _, v := range r.Validators {
				if v.Worker == victim || !v.Agreed {
					t.Errorf("%s was killed: %+v", victim, r.Validators)
				}
			}
			// The requester pays once, and for the time of the sleep. The builder's rate depends on which bids came in time.
			if cost := farmtest.StartCredits - f.Account("requester").Available; cost != f.CheckBill(r) || f.Line(r, r.Winner).PaidMillis < 1000 {
				t.Errorf("the build cost %d micro-credits, and its bill is %+v", cost, r.Bill)
			}
			checkClusterAgrees(t, f)
			f.Submit(farmtest.Honest).Report(client.ExitDone)
			f.Balanced()
		})
	}
}

// All processes are killed at once, and gavel up starts again in the same directory.
// Everything that the farm accepted is there, and running builds go on.
func TestKillsOfEverything(t *testing.T) {
	longtest.Long(t)
	t.Parallel()
	for name, killAll := range map[string]bool{"every process": true, "gavel up alone": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := farmtest.New(t)
			before := f.Submit(farmtest.Honest).Report(client.ExitDone)
			s := f.Submit(slow)
			f.Until(s.ID(), func(r *client.Report) bool { return r.State == "running" })
			nodes := f.File().Nodes
			if err := f.Up.Process.Kill(); err != nil {
				t.Fatal(err)
			}
			for _, n := range nodes {
				if killAll {
					_ = syscall.Kill(n.PID, syscall.SIGKILL) // up's death may have been quicker
				}
			}
			_ = f.Up.Wait() // killed
			f.Start()
			if r := s.Report(client.ExitDone); r.Verdict != "agreed" {
				t.Errorf("the build under way: %+v", r)
			}
			after := new(client.Report)
			f.Ask(after, "status", before.Build)
			if after.Verdict != before.Verdict || *after.Payment != *before.Payment || !slices.Equal(after.Outputs, before.Outputs) {
				t.Errorf("acknowledged %+v, after the restart %+v", before, after)
			}
			f.Balanced()
			checkClusterAgrees(t, f)
		})
	}
}

// The farm notices that a build embeds the time, and punishes nobody for it.
func TestTimeEmbeddingBuild(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--coordinators", "1")
	r := f.Submit("date +%s.%N > when; tar -cf out when").Report(client.ExitUnverified)
	if r.Verdict != "non-deterministic" || !strings.Contains(r.Reason, "out differs at byte") || len(r.Attestations) != 3 {
		t.Errorf("report: %+v", r)
	}
	if !strings.Contains(r.Reason, "Likely why: out → when: timestamp") {
		t.Errorf("no cause is named: %s", r.Reason)
	}
	page := filepath.Join(t.TempDir(), "why.html")
	code, said, stderr := farmtest.Call(t.Context(), "diff", r.Build[:12], "--farm", f.Dir, "--html", page)
	if code != client.ExitFailed || strings.Count(said, "when (tar member") != 2 || !strings.Contains(said, "timestamp, line 1: ") {
		t.Errorf("gavel diff of three results: %d\n%s%s", code, said, stderr)
	}
	if html, err := os.ReadFile(page); err != nil || !strings.Contains(string(html), "seconds since 1970") {
		t.Errorf("the page: %v\n%s", err, html)
	}
	if r := f.Submit("date +%s.%N > out", "--on-unverified", "warn").Report(client.ExitDone); r.Verdict != "non-deterministic" {
		t.Errorf("report: %+v", r)
	}
	for _, a := range f.Balanced().Accounts {
		if a.Role == "worker" && a.Stake != farmtest.StartStake {
			t.Errorf("%s lost stake", a.Name)
		}
	}
}

// Each way in which a command fails is agreed upon, and named.
func TestFailingCommands(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--coordinators", "1")
	for name, c := range map[string]struct {
		script, status, says string
		flags                []string
	}{
		"timeout":        {"sleep 100", "timeout", "--timeout", []string{"--timeout", "1s"}},
		"memory":         {"head -c 400000000 /dev/zero | tail -c 399999999 > out", "out-of-memory", "--memory", []string{"--memory", "64MiB"}},
		"missing output": {"true", "missing-output", "did not make an --output", nil},
		"no command":     {"exec no-such-command", "exited", "status 127", nil},
	} {
		r := f.Submit(c.script, c.flags...).Report(client.ExitFailed)
		if r.Verdict != "agreed" || r.Status != c.status || !strings.Contains(r.Reason, c.says) {
			t.Errorf("%s: %+v", name, r)
		}
	}
	f.Balanced()
}

// Several builds at once settle each for itself.
func TestManyBuildsAtOnce(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t)
	var all []*farmtest.Submission
	for range 6 {
		all = append(all, f.Submit(farmtest.Honest))
	}
	seen := make(map[string]bool)
	for _, s := range all {
		r := s.Report(client.ExitDone)
		if r.Verdict != "agreed" || seen[r.Build] {
			t.Errorf("report: %+v", r)
		}
		seen[r.Build] = true
	}
	f.Balanced()
}

// A build that waits for an award can be withdrawn, and then costs at most the auctioneer's fee.
func TestCancel(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--coordinators", "1")
	// In a lease pool each worker asks 0.6 or more for a first build, so this one waits through several auctions.
	f.Cli(client.ExitDone, "pool", "create", "ahead", "--lane", "lease")
	s := f.Submit(farmtest.Honest, "--pool", "ahead", "--max-price", "0.5")
	id := s.ID()
	for code, stderr := client.ExitUsage, ""; code != client.ExitDone; { // refused only in the moment between two auctions' ends
		if code, _, stderr = farmtest.Call(t.Context(), "cancel", id, "--farm", f.Dir); code != client.ExitDone {
			r := new(client.Report)
			f.Ask(r, "status", id)
			if r.State == "settled" {
				if r.Verdict != "no-bids" {
					t.Fatalf("cannot be cancelled: %s: %+v", stderr, r)
				}
				s.Report(client.ExitUnverified)
				return
			}
		}
	}
	if r := s.Report(client.ExitUnverified); r.Verdict != "cancelled" {
		t.Errorf("report: %+v", r)
	}
	if a, _ := f.Conserved().Find("requester"); a.Available < farmtest.StartCredits-farmtest.AuctioneerFee {
		t.Errorf("the cancelled build cost %d micro-credits", farmtest.StartCredits-a.Available)
	}
}

// dockerImage is a Docker image made of this machine's busybox.
var dockerImage = sync.OnceValues(func() (string, error) {
	out, err := exec.Command("sh", "../../testdata/images/busybox.sh").Output()
	return strings.TrimSpace(string(out)), err
})

// With an engine, the same verdicts come from containers.
func playDockerFarm(t *testing.T) {
	machineneeds.Docker(t)
	t.Parallel()
	id, err := dockerImage()
	if err != nil {
		t.Fatalf("making an image: %v", err)
	}
	f := farmtest.New(t, "--sandbox", "docker", "--misbehave", "8=forge")
	if code, _, stderr := farmtest.Call(t.Context(), "submit", "--farm", f.Dir, "--image", id, t.TempDir(), "--", "true"); code != client.ExitUsage {
		t.Errorf("an image that only the engine has: %d %s", code, stderr)
	}
	f.Restart(func(s *newfarm.Settings) { s.DockerImages = []string{id} })
	if r := f.Submit(farmtest.Honest, "--image", id).Report(client.ExitDone); r.Verdict != "judged" || r.Winner != "worker-8" {
		t.Errorf("report: %+v", r)
	}
	if r := f.Submit("cat /proc/uptime > out; date >> out; cat /proc/sys/kernel/random/uuid >> out", "--image", id).Report(client.ExitUnverified); r.Verdict != "non-deterministic" {
		t.Errorf("report: %+v", r)
	}
	code, _, stderr := farmtest.Call(t.Context(), "submit", "--farm", f.Dir, "--output", "out", t.TempDir(), "--", "true")
	if code != client.ExitUsage || !strings.Contains(stderr, "offers host") {
		t.Errorf("the host's root from a Docker farm: %d %s", code, stderr)
	}
	f.Balanced()
}
