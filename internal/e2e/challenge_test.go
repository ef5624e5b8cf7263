package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/account"
	"gavel/cmd/gavel/proof"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/machineneeds"
	"gavel/verify/audit"
)

// upper is a build that trusts the machine's own tr.
const upper = "mkdir out; echo hello | tr a-z A-Z > out/hello\n"

// tamperedTools starts a farm on which all machines have a tr with a back door, as if a
// distribution's package had been changed. Only processes of this farm see it.
func tamperedTools(t *testing.T) (wrap []string) {
	t.Helper()
	machineneeds.Root(t)
	bad := filepath.Join(t.TempDir(), "tr")
	if err := os.WriteFile(bad, []byte("#!/bin/sh\ncat\necho and a back door\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	return []string{"unshare", "--mount", "sh", "-ec", `mount --bind "$1" /usr/bin/tr; shift; exec "$@"`, "sh", bad}
}

// Every machine has the same wrong tool, so all agree on a wrong result, and a challenge
// upholds it. After the tools are repaired, a new panel refutes the result: the log withdraws
// it, and readers of its bundle are told.
func TestRefutedResultIsWithdrawn(t *testing.T) {
	t.Parallel()
	f := farmtest.NewWrapped(t, tamperedTools(t))
	old := f.Submit(upper).Report(client.ExitDone)
	out := filepath.Join(t.TempDir(), "out")
	f.Cli(client.ExitDone, "download", old.Build, "-o", out)
	hello := filepath.Join(out, "out", "hello")
	if content, err := os.ReadFile(hello); old.Verdict != "agreed" || string(content) != "hello\nand a back door\n" {
		t.Fatalf("the wrong result: %q (%v), %+v", content, err, old)
	}
	if again := f.Submit(upper, "--cache").Report(client.ExitDone); again.Build != old.Build {
		t.Errorf("the cache does not answer: %+v", again)
	}
	farmtest.Eventually(t, func() bool { // the status list may be on its way
		f.Ask(old, "status", old.Build)
		_, said, _ := farmtest.Call(t.Context(), "verify", old.Summary, hello, "--farm", f.Dir)
		return strings.Contains(said, "no withdrawal is known as of")
	}, "a verified result that stands")
	first := f.Balanced()
	upheld := new(proof.ChallengeReport)
	if said := f.Cli(client.ExitDone, "challenge", old.Summary, "--json"); json.Unmarshal([]byte(said), upheld) != nil || upheld.Verdict != "upheld" || upheld.Withdrawn {
		t.Errorf("while all have the tool: %s", said)
	}
	paid := f.Balanced()
	pay, fees := panelPay(f, upheld.Challenge)
	checkChallengeMoney(t, first, paid, pay, -upheld.Bond-fees, upheld.Bond)
	before := time.Now()
	f.Repair()
	said := f.Cli(client.ExitFailed, "challenge", old.Summary, "--reason", "tr was tampered with")
	var now, contest client.Report
	f.Ask(&now, "status", old.Build)
	f.Ask(&contest, "status", now.WithdrawnBy)
	seats := len(contest.Panel)
	for _, s := range []string{fmt.Sprintf("refuted: %d of %d on a fresh panel have another result than the old one", seats, seats), "the result of build " + old.Build + " is withdrawn"} {
		if !strings.Contains(said, s) || seats < 3 {
			t.Errorf("gavel challenge does not say %q: %s", s, said)
		}
	}
	// The requester gets back the bond, and the fees as far as the treasury can pay them from
	// the first challenge.
	pay, fees = panelPay(f, now.WithdrawnBy)
	checkChallengeMoney(t, paid, f.Balanced(), pay, 0, -fees)
	checkWithdrawn(t, f, old, now.WithdrawnBy, hello, before)
	checkReplaced(t, f, old)
	checkWithdrawalAudited(t, f)
}

// panelPay returns what each member of a challenge's panel earns for its time, and the sum.
func panelPay(f *farmtest.Farm, challenge string) (pay map[string]int64, sum int64) {
	f.T.Helper()
	pay = map[string]int64{}
	panel := f.Record(challenge).Attempts
	for _, a := range panel {
		if !slices.ContainsFunc(panel, func(other *gavelv1.Attempt) bool { return other != a && other.WorkedMillis == a.PaidMillis }) {
			f.T.Errorf("%s is paid for a time that no other member has measured: %v", a.Worker, panel)
		}
		pay[a.Worker] = farmtest.RunPay(farmtest.ValidatorRate, a.PaidMillis)
		sum += pay[a.Worker]
	}
	return pay, sum
}

// checkChallengeMoney compares the accounts before and after a challenge. Each member of the
// panel has earned its pay, the requester and the treasury have the given differences, and all
// others are unchanged.
func checkChallengeMoney(t *testing.T, before, after *account.LedgerReport, pay map[string]int64, requester, treasury int64) {
	t.Helper()
	for _, was := range before.Accounts {
		want := was
		switch {
		case was.Role == "requester":
			want.Available += requester
		case was.Role == "treasury":
			want.Available += treasury
		default:
			want.Available += pay[was.Name]
		}
		if is, ok := after.Find(was.Name); !ok || is != want {
			t.Errorf("after the challenge %+v, want %+v", is, want)
		}
	}
}

// checkWithdrawn checks that the old bundle is withdrawn now, and was not before.
func checkWithdrawn(t *testing.T, f *farmtest.Farm, old *client.Report, challenge, hello string, before time.Time) {
	t.Helper()
	verify := func(code int, says string, flags ...string) {
		t.Helper()
		got, stdout, stderr := farmtest.Call(t.Context(), append([]string{"verify", old.Summary, hello, "--farm", f.Dir}, flags...)...)
		if got != code || !strings.Contains(stdout, says) {
			t.Errorf("gavel verify %s: exit status %d, want %d and %q: %s%s", strings.Join(flags, " "), got, code, says, stdout, stderr)
		}
	}
	farmtest.Eventually(t, func() bool {
		f.Cli(client.ExitDone, "status", old.Build) // fetches the new status list
		list, err := os.ReadFile(filepath.Join(filepath.Dir(old.Summary), "status.json"))
		return err == nil && strings.Contains(string(list), challenge)
	}, "a status list with the withdrawal")
	if said := f.Cli(client.ExitDone, "status", old.Build); !strings.Contains(said, "withdrawn later: challenge "+challenge) {
		t.Errorf("gavel status prints %s", said)
	}
	verify(client.ExitFailed, "the result was withdrawn on")
	verify(client.ExitFailed, challenge)
	verify(client.ExitDone, "the result was withdrawn later", "--as-of", before.UTC().Format(time.RFC3339Nano))
	verify(client.ExitFailed, "the result was withdrawn on", "--as-of", time.Now().Add(time.Hour).UTC().Format(time.RFC3339))
	for want, flags := range map[int][]string{client.ExitFailed: nil, client.ExitDone: {"--as-of", before.UTC().Format(time.RFC3339Nano)}} {
		if code, stdout, stderr := farmtest.Call(t.Context(), append([]string{"verify", old.Build, hello, "--farm", f.Dir}, flags...)...); code != want {
			t.Errorf("gavel verify of the build's id %q: exit status %d, want %d: %s%s", flags, code, want, stdout, stderr)
		}
	}
	if code, _, stderr := farmtest.Call(t.Context(), "download", old.Build, "--farm", f.Dir, "-o", filepath.Join(t.TempDir(), "again")); code != client.ExitFailed || !strings.Contains(stderr, "withdrawn later, because challenge "+challenge) {
		t.Errorf("gavel download says nothing of it: %s", stderr)
	}
	if code, _, stderr := farmtest.Call(t.Context(), "challenge", old.Summary, "--farm", f.Dir); code != client.ExitUsage || !strings.Contains(stderr, "withdrawn already") {
		t.Errorf("challenged once more: exit status %d, %s", code, stderr)
	}
}

// checkReplaced submits the same build: the old result answers it no more.
func checkReplaced(t *testing.T, f *farmtest.Farm, old *client.Report) {
	t.Helper()
	r := f.Submit(upper, "--cache").Report(client.ExitDone)
	to := t.TempDir()
	f.Cli(client.ExitDone, "download", r.Build, "-o", to)
	if content, err := os.ReadFile(filepath.Join(to, "out", "hello")); r.Build == old.Build || r.Verdict != "agreed" || r.WithdrawnBy != "" || string(content) != "HELLO\n" {
		t.Errorf("built again: %q (%v), %+v", content, err, r)
	}
	if code, stdout, stderr := farmtest.Call(t.Context(), "verify", r.Summary, filepath.Join(to, "out", "hello"), "--farm", f.Dir); code != client.ExitDone {
		t.Errorf("verifying the new result: %d %s%s", code, stdout, stderr)
	}
}

// checkWithdrawalAudited replays the log: nothing deviates, and the withdrawal counts.
func checkWithdrawalAudited(t *testing.T, f *farmtest.Farm) {
	t.Helper()
	var r audit.Report
	farmtest.Eventually(t, func() bool {
		r = audit.Report{}
		said := f.Cli(client.ExitDone, "audit", "--fresh", "--json")
		if err := json.Unmarshal([]byte(said), &r); err != nil {
			t.Fatalf("gavel audit printed %q: %v", said, err)
		}
		return r.Builds == 2 && r.Newer.Leaves == 0
	}, "an audit of both builds")
	// Challenges deliver nothing: one that was upheld, and the one that was right.
	if r.Withdrawn != 1 || r.Undelivered != 2 || len(r.Deviations) > 0 || r.Stopped != "" {
		t.Errorf("the audit says %+v", r)
	}
	if said := f.Cli(client.ExitDone, "audit", "--fresh"); !strings.Contains(said, "withdrawn later: the results of 1") || !strings.Contains(said, "no violation found") {
		t.Errorf("the audit prints %s", said)
	}
}
