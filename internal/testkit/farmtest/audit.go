package farmtest

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"gavel/api/client"
	"gavel/verify/audit"
)

// CheckAudit audits the log of a running farm, with the logs of all its coordinators compared,
// and a copy of the log. A build is in the log a moment after it has settled, and its entries
// are published when their epoch has ended.
func CheckAudit(t *testing.T, f *Farm, builds uint64) {
	t.Helper()
	var report audit.Report
	for deadline := time.Now().Add(30 * time.Second); (report.Builds < builds || report.Auctions < builds) && time.Now().Before(deadline); time.Sleep(300 * time.Millisecond) {
		code, out, stderr := Call(t.Context(), "audit", "--farm", f.Dir, "--fresh", "--json")
		if code == client.ExitUsage && strings.Contains(stderr, "audit again") {
			continue // no epoch is shown yet
		}
		if err := json.Unmarshal([]byte(out), &report); code != client.ExitDone || err != nil {
			t.Fatalf("audit: %d %v %s%s", code, err, out, stderr)
		}
	}
	if report.Builds < builds || report.Auctions < builds || !report.Simulated || len(report.Cosigners) < 2 {
		t.Errorf("the audit of %d builds reports %+v", builds, report)
	}
	copied := filepath.Join(t.TempDir(), "copy")
	if code, _, stderr := Call(t.Context(), "audit", "export", "-o", copied, "--farm", f.Dir); code != client.ExitDone {
		t.Fatalf("audit export: %d %s", code, stderr)
	}
	if code, out, stderr := Call(t.Context(), "audit", "--dir", copied, "--fresh", "--cluster", report.Cluster); code != client.ExitDone || !strings.Contains(out, "no violation found") {
		t.Errorf("audit of the copy: %d %s%s", code, out, stderr)
	}
}
