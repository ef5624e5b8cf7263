package reapi

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/publictool"
	"gavel/verify/attest"
	"gavel/verify/dossier"
)

// rowFiles downloads a shift of batch, and returns the output of a row that succeeded and of one that failed.
// Either is "" if the shift has no such row.
func rowFiles(t *testing.T, f *farmtest.Farm, id string) (good, left string) {
	t.Helper()
	out := filepath.Join(t.TempDir(), "out")
	code, _, said := farmtest.Call(t.Context(), "download", id, "--farm", f.Dir, "--key", filepath.Join(f.Dir, "keys", "local"), "-o", out)
	ends, err := os.ReadFile(filepath.Join(out, "ends"))
	if err != nil {
		t.Fatal(err, said)
	}
	for line := range strings.Lines(string(ends)) {
		row, end, _ := strings.Cut(line, " ")
		path := filepath.Join(out, "outputs", row, "out")
		if end == "exited 0\n" {
			good = path
		} else {
			left = path
		}
	}
	if left == "" && code != client.ExitDone || left != "" && code != client.ExitFailed {
		t.Errorf("gavel download ends with %d for the rows\n%s%s", code, ends, said)
	}
	return good, left
}

// A shift succeeds although a row fails. Neither gavel verify nor cosign passes what that row left.
func TestAFailedRowIsNotVerified(t *testing.T) {
	f := farmtest.New(t, "--private", "--workers", "3", "--coordinators", "1")
	r := dial(t, f.File().Endpoints[0])
	var id, good, left string
	for round := 0; good == "" || left == ""; round++ {
		if round == 10 || t.Failed() {
			t.Fatal("no shift had both a row that failed and one that succeeded")
		}
		for build, rows := range r.batch(t, fmt.Sprint("a", round), 40) {
			if rows > 1 && (good == "" || left == "") {
				id = build
				good, left = rowFiles(t, f, id)
			}
		}
	}
	f.Audits()
	inputs := filepath.Join(t.TempDir(), "inputs")
	f.Cli(client.ExitDone, "download", id, "--key", filepath.Join(f.Dir, "keys", "local"), "--inputs", inputs)
	dir := filepath.Join(inputs, client.AttestationsDir)
	if _, err := os.Stat(filepath.Join(dir, dossier.FileEnds)); err != nil {
		t.Errorf("the ends are not saved with the attestations: %v", err)
	}
	summary := publictool.SignedBundle{Path: filepath.Join(dir, dossier.FileSummary), Key: filepath.Join(dir, dossier.FileClusterKey), Predicate: attest.PredicateVSA}
	for _, bundle := range []string{summary.Path, filepath.Join(dir, "worker-1"+dossier.BundleSuffix)} {
		c := &chains{T: t, f: f}
		c.says(client.ExitDone, c.online("verify", bundle, good), "verified, but only the last step is counted, and its sources are not compared: "+good+"\n", "3 of the 3 workers that got this result share one machine")
		c.says(client.ExitFailed, c.online("verify", bundle, left), "NOT verified: "+left+"\n", "the failed command of row")
		c.says(client.ExitDone, c.online("verify", bundle, left, "--strict=false"), "genuine, but left by a failed command")
	}
	if root := filepath.Join(dir, dossier.FileTrustedRoot); !publictool.CosignTakes(t, root, summary, good) || publictool.CosignTakes(t, root, summary, left) {
		t.Error("cosign does not tell the rows apart")
	}
}
