//go:build itest || race

package commands_test

import (
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
)

// A farm that runs in the sources changes while they are read. The upload must not fail, and
// builders must not see the farm's keys. Outputs that existed before are built again.
func TestSubmitAroundTheFarm(t *testing.T) {
	f := farmtest.New(t, "--coordinators", "1", "--workers", "6")
	project := filepath.Dir(f.Dir)
	files.Write(t, project, map[string]string{"in": "new", "out": "stale", "mid.o": "stale", "copy": ""})
	files.Modify(t, project, "out", "mid.o", "in")
	journal, err := os.ReadFile(filepath.Join(f.Dir, "worker-1", "journal.db"))
	if err != nil {
		t.Fatal(err)
	}
	files.Write(t, project, map[string]string{"lost/j": string(journal)})
	script := `[ in -nt mid.o ] && cp in mid.o; [ mid.o -nt out ] && cp mid.o out; : >seen; list=$(find . -type f | sort); echo "$list" >seen`
	code, stdout, stderr := farmtest.Call(t.Context(), "submit", "--farm", f.Dir, "--json", "--output", "out", "--output", "seen", project, "--", "sh", "-c", script)
	r := new(client.Report)
	if err := json.Unmarshal([]byte(stdout), r); code != client.ExitDone || err != nil {
		t.Fatalf("exit status %d, %v: %s", code, err, stderr)
	}
	got := filepath.Join(t.TempDir(), "got")
	if code, _, stderr := farmtest.Call(t.Context(), "download", r.Build, "--farm", f.Dir, "-o", got); code != client.ExitDone {
		t.Fatal(stderr)
	}
	for name, want := range map[string]string{"out": "new", "seen": "./copy\n./in\n./mid.o\n./out\n./seen\n"} {
		if content, err := fs.ReadFile(os.DirFS(got), name); err != nil || string(content) != want {
			t.Errorf("%s is %q, want %q: %v", name, content, want, err)
		}
	}
	// The files have the same times if somebody builds again from the inputs.
	evidence := filepath.Join(t.TempDir(), "evidence")
	if code, _, stderr := farmtest.Call(t.Context(), "download", r.Build, "--farm", f.Dir, "--inputs", evidence); code != client.ExitDone {
		t.Fatal(stderr)
	}
	bundle := filepath.Join(evidence, client.AttestationsDir, filepath.Base(r.Attestations[0]))
	if code, stdout, stderr := farmtest.Call(t.Context(), "rebuild", bundle, "--inputs", evidence, "--key", strings.TrimSuffix(bundle, ".sigstore.json")+".pub"); code != client.ExitDone {
		t.Errorf("built again: exit status %d: %s%s", code, stdout, stderr)
	}
}
