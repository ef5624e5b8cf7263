package farmtest

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"gavel/api/client"
	"gavel/cmd/gavel/account"
	"gavel/raftfsm/build"
)

// HasAll checks that the farm has everything that its release showed when it stopped.
func (f *Farm) HasAll(dir string) {
	f.T.Helper()
	var before, now account.LedgerReport
	ReadJSON(f.T, filepath.Join(dir, "accounts.json"), &before)
	Eventually(f.T, func() bool { // at its start a farm builds the direct answers that have no verdict
		now = *f.Conserved()
		return !slices.ContainsFunc(now.Accounts, func(a account.AccountReport) bool { return a.Role == "escrow" })
	}, "no build is under way")
	if !slices.Equal(before.Accounts, now.Accounts) || before.Total != now.Total {
		f.T.Errorf("accounts were %+v, are %+v", before, now)
	}
	f.HasBuilds(dir)
	var had, has []struct{ Name, Digest string }
	ReadJSON(f.T, filepath.Join(dir, "images.json"), &had)
	f.Ask(&has, "image", "list")
	if len(had) == 0 || !slices.Equal(had, has) {
		f.T.Errorf("images were %v, are %v", had, has)
	}
}

// HasBuilds holds every build to the report that its release gave, and its outputs to
// their digests.
func (f *Farm) HasBuilds(dir string) {
	f.T.Helper()
	reports, err := filepath.Glob(filepath.Join(dir, "r", "*.json"))
	if err != nil {
		f.T.Fatal(err)
	}
	checked := 0
	for _, path := range reports {
		if raw, err := os.ReadFile(path); err != nil || !strings.HasPrefix(string(raw), "{") {
			continue // a submission that was refused
		}
		var before, now client.Report
		ReadJSON(f.T, path, &before)
		f.Ask(&now, "status", before.Build)
		if now.Verdict != before.Verdict || now.Winner != before.Winner || now.State != build.Settled.String() || !slices.EqualFunc(now.Outputs, before.Outputs, func(a, b client.Output) bool {
			return a.Path == b.Path && a.Digest == b.Digest && a.Size == b.Size
		}) {
			f.T.Errorf("build %s was %+v, is %+v", before.Build, before, now)
		}
		if len(before.Outputs) > 0 && before.Verdict == build.Agreed.String() {
			f.Cli(0, "download", before.Build, "-o", f.T.TempDir())
		}
		checked++
	}
	if checked == 0 {
		f.T.Error("no build was checked")
	}
}

// Audits holds the whole log to the rules, from the first entry on.
func (f *Farm) Audits() {
	f.T.Helper()
	var code int
	var text, stderr string
	Eventually(f.T, func() bool { // a quick test ends before the farm's first epoch does
		code, text, stderr = Call(f.T.Context(), "audit", "--farm", f.Dir, "--fresh", "--json")
		return !strings.Contains(text+stderr, "no epoch could be replayed")
	}, "the first epoch is not published")
	var r struct{ Deviations []any }
	if err := json.Unmarshal([]byte(text), &r); err != nil || code != client.ExitDone {
		f.T.Fatalf("gavel audit ends with %d: %s%s (%v)", code, text, stderr, err)
	}
	if len(r.Deviations) > 0 {
		f.T.Errorf("the audit finds %v", r.Deviations)
	}
}
