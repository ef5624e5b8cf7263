//go:build linux

package commands_test

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"gavel/api/client"
	"gavel/cmd/gavel/jobs"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
	"gavel/raftfsm/escrow"
)

// A job costs over 0.011 credits, and needs 0.0712 in escrow for a time limit of one second. So a total of 0.1 lets the jobs
// run one by one, and at most three of them.
func TestRunStaysWithinItsTotal(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--coordinators", "1", "--workers", "6")
	project := t.TempDir()
	files.Write(t, project, map[string]string{"gavel.toml": `
[jobs.part]
matrix = { n = ["1", "2", "3", "4"] }
command = "echo {matrix.n} > out{matrix.n}"
outputs = ["out{matrix.n}"]

[jobs.test]
needs = ["part"]
command = "cat out1"
`})
	run := func(code int, total escrow.Credits) (passed int) {
		t.Helper()
		before := f.Account("requester").Available
		stdout := f.Cli(code, "run", "--file", filepath.Join(project, "gavel.toml"), "--json", "--total", total.String())
		var r jobs.Result
		if err := json.Unmarshal([]byte(stdout), &r); err != nil || r.Cost == nil {
			t.Fatalf("%v: %s", err, stdout)
		}
		if paid := before - f.Account("requester").Available; paid != *r.Cost || paid > int64(total) {
			t.Errorf("the account paid %d with a total of %s, and the JSON says %d", paid, total, *r.Cost)
		}
		for _, j := range r.Jobs {
			if j.State == "ok" {
				passed++
			}
		}
		if passed+len(r.OverTotal) != len(r.Jobs) {
			t.Errorf("%d jobs passed, and %v did not run", passed, r.OverTotal)
		}
		return passed
	}
	first := run(client.ExitUsage, escrow.One/10)
	if cached := run(client.ExitUsage, 0); first == 0 || cached != first {
		t.Errorf("%d jobs passed, and then %d without credits", first, cached)
	}
	run(client.ExitDone, 45*escrow.One)
	run(client.ExitDone, 0)
}

// wait --timeout 3s returned after 32 s if the coordinator was frozen.
func TestWaitKeepsItsTimeoutOnAFrozenFarm(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--coordinators", "1", "--workers", "3", "--private")
	code, id, stderr := farmtest.Call(t.Context(), "submit", "--detach", "--farm", f.Dir, t.TempDir(), "--", "sleep", "600")
	if code != client.ExitDone {
		t.Fatal(stderr)
	}
	f.Frozen(func() {
		began := time.Now()
		stdout := f.Cli(client.ExitUnverified, "wait", strings.TrimSpace(id), "--json", "--timeout", "1s")
		if took := time.Since(began); took > 5*time.Second || !strings.Contains(stdout, `"exit_status":3`) {
			t.Errorf("after %v it prints %s", took, stdout)
		}
	})
}
