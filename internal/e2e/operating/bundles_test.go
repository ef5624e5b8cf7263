package operating

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/proof/headline"
	"gavel/internal/testkit/farmtest"
	"gavel/verify/dossier"
)

const jobsWithAWeakStep = `[jobs.lib]
command = "tr a-z A-Z <text >lib"
outputs = "lib"
validators = 1

[jobs.app]
needs = "lib"
command = "cat lib lib >app"
outputs = "app"
`

// Only gavel download saved a build's earlier steps. So the bundles of all other commands passed --validators 2, although
// an input came from a step with one validator.
func TestEverySavedBundleHasItsEarlierSteps(t *testing.T) {
	f := farmtest.New(t, "--coordinators", "1", "--workers", "3", "--private")
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	dir := projectWith(t, map[string]string{"gavel.toml": jobsWithAWeakStep, "text": "one\n"})
	refuses := func(savedBy, attestations string) {
		t.Helper()
		verify := []string{"verify", filepath.Join(attestations, dossier.FileSummary), filepath.Join(dir, "app"), "--farm", f.Dir}
		if code, out, said := farmtest.Call(t.Context(), append(verify, "--validators", "1")...); code != client.ExitDone {
			t.Errorf("the bundle of %s fails if one validator is enough: %s%s", savedBy, out, said)
		}
		code, out, said := farmtest.Call(t.Context(), verify...)
		if code != client.ExitUnverified || !strings.HasPrefix(out, headline.TooFew.Refusal()) {
			t.Errorf("the bundle of %s gives status %d: %s%s", savedBy, code, out, said)
		}
	}

	proofs := t.TempDir()
	f.Cli(client.ExitDone, "run", "-f", filepath.Join(dir, "gavel.toml"), "--proofs", proofs)
	saved, err := filepath.Glob(filepath.Join(proofs, client.AttestationsDir, "app-*"))
	if err != nil || len(saved) != 1 {
		t.Fatalf("gavel run saved %q (%v)", saved, err)
	}
	refuses("run", saved[0])

	report := f.SubmitFiles("cat lib lib >out", map[string]string{"lib": "ONE\n"}, "--validators", "2").Report(client.ExitDone)
	attestations := filepath.Dir(report.Summary)
	refuses("submit", attestations)
	for _, command := range []string{"wait", "status"} {
		if err := os.RemoveAll(attestations); err != nil {
			t.Fatal(err)
		}
		f.Cli(client.ExitDone, command, report.Build)
		refuses(command, attestations)
	}
	inputs := t.TempDir()
	f.Cli(client.ExitDone, "download", report.Build, "--inputs", inputs)
	refuses("download", filepath.Join(inputs, client.AttestationsDir))
}
