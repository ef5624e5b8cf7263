package operating

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/proof/lineage"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
	"gavel/verify/dossier"
)

func readProof(t *testing.T, path string) *lineage.Proof {
	t.Helper()
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	p, err := lineage.Decode(raw)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// refuseText fails the test if a file below dir has a text. It unpacks proofs.
func refuseText(t *testing.T, dir, text string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		raw, err := os.ReadFile(path)
		if lineage.IsProof(raw) {
			p := readProof(t, path)
			raw = bytes.Join(append(p.Blobs, p.Provenance), nil)
		}
		if bytes.Contains(raw, []byte(text)) {
			t.Errorf("%s has %q", path, text)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

const closedJobs = `
[jobs.stamp]
env = { CUSTOMER = "closed-customer" }
command = "echo 1.0.0 >VERSION; echo 1.0.0 >other; : >empty; echo lib >lib.a; printf 'lib\\n1.0.0\\n' >app"
outputs = ["VERSION", "other", "empty", "lib.a", "app"]
`

const openJobs = `
[jobs.lib]
dir = "lib"
command = "cat text >lib.a"
outputs = ["lib.a"]

[jobs.app]
needs = ["lib"]
command = "cat lib/lib.a VERSION empty >app"
outputs = ["app"]
`

// A proof had the command, the variables and the file names of another project whose job had made the same bytes as a
// source, as a needed output, or as the file itself.
func TestAProofHasNothingOfAnotherProject(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--coordinators", "1", "--workers", "3", "--private")
	open := projectWith(t, map[string]string{"gavel.toml": openJobs, ".gitignore": "lib.a\napp\n", "VERSION": "1.0.0\n", "empty": "", "lib/text": "lib\n"})
	closed := projectWith(t, map[string]string{"gavel.toml": closedJobs, "closed-plan.txt": "plan"})
	f.Cli(client.ExitDone, "run", "-f", filepath.Join(open, "gavel.toml"))
	f.Cli(client.ExitDone, "run", "-f", filepath.Join(closed, "gavel.toml")) // the farm lists the newest build first

	published, app := t.TempDir(), filepath.Join(open, "app")
	ran := decodeJobs(t, f.Cli(client.ExitDone, "run", "-f", filepath.Join(open, "gavel.toml"), "--json", "--proofs", published))
	if len(ran.ran()) > 0 {
		t.Fatalf("the jobs %v were not cached", ran.ran())
	}
	f.Cli(client.ExitDone, "prove", app, "-o", filepath.Join(published, "searched.proof"))
	last := readProof(t, filepath.Join(published, "app.proof"))
	for i, b := range last.Builds {
		f.Cli(client.ExitDone, "download", fmt.Sprintf("%x", b.ID), "--inputs", filepath.Join(published, fmt.Sprint("download", i)))
	}
	refuseText(t, published, "closed-")
	for _, name := range []string{"app.proof", "searched.proof"} {
		proof := filepath.Join(published, name)
		if got := len(readProof(t, proof).Builds); got != 2 {
			t.Errorf("%s has %d builds, want those of app and lib", name, got)
		}
		failsWith(t, client.ExitDone, "verified", "verify", app, "--proof", proof, "--source", open, "--farm", f.Dir)
	}
}

const generatingJobs = `
[jobs.generate]
command = "cat spec spec >table.txt"
outputs = ["table.txt"]

[jobs.build]
needs = ["generate"]
command = "cat table.txt spec >app"
outputs = ["app"]
`

// The committed file was traced to the run of the commit before, so each commit added a step to all later proofs.
func TestAProofDoesNotGrowWithTheCommitsOfAGeneratedFile(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--coordinators", "1", "--workers", "3", "--private")
	dir := projectWith(t, map[string]string{"gavel.toml": generatingJobs, ".gitignore": "app\n", "table.txt": "empty\n"})
	app := filepath.Join(dir, "app")
	for commit, spec := range []string{"1", "2", "3", "3", "3"} { // at last the job returns the committed file unchanged
		files.Write(t, dir, map[string]string{"README": fmt.Sprint(commit)})
		commitFiles(t, dir, map[string]string{"spec": spec})
		proofs := t.TempDir()
		f.Cli(client.ExitDone, "run", "-f", filepath.Join(dir, "gavel.toml"), "--proofs", proofs)
		f.Cli(client.ExitDone, "prove", app, "-o", filepath.Join(proofs, "searched.proof"))
		graphs, _ := filepath.Glob(filepath.Join(proofs, client.AttestationsDir, "build-*", lineage.GraphFile))
		if len(graphs) != 1 || len(readProof(t, graphs[0]).Builds) != 2 {
			t.Errorf("commit %d: the graphs %q are not one with two builds", commit, graphs)
		}
		for _, name := range []string{"app.proof", "searched.proof"} {
			proof := filepath.Join(proofs, name)
			if got := len(readProof(t, proof).Builds); got != 2 {
				t.Errorf("commit %d: %s has %d builds, want 2", commit, name, got)
			}
			failsWith(t, client.ExitDone, "verified", "verify", app, "--proof", proof, "--source", dir, "--farm", f.Dir)
		}
	}
}

// Proofs and graphs had the commands that were submitted with --withhold.
func TestAWithheldCommandIsOnlyADigestInProofs(t *testing.T) {
	t.Parallel()
	f := farmtest.New(t, "--coordinators", "1", "--workers", "3", "--private")
	dir, published := projectWith(t, map[string]string{"text": "one\n"}), t.TempDir()
	submit := func(output string, words ...string) (build string) {
		var r client.Report
		printed, _ := ends(t, client.ExitDone, append([]string{"submit", dir, "--farm", f.Dir, "--git", "--json", "--validators", "1", "--output", output}, words...)...)
		if err := json.Unmarshal([]byte(printed), &r); err != nil {
			t.Fatal(err)
		}
		f.Cli(client.ExitDone, "download", r.Build, "-o", dir)
		return r.Build
	}
	first := submit("lib", "--withhold", "--env", "TOKEN=hush-value", "--", "sh", "-c", "cat text text >lib # hush-word")
	failsWith(t, client.ExitDone, "reveals the withheld command", "download", first, "--inputs", t.TempDir(), "--farm", f.Dir)
	last := submit("app", "--", "sh", "-c", "cat lib lib >app")
	f.Cli(client.ExitDone, "download", last, "--inputs", filepath.Join(published, "bundle"))
	bundle := filepath.Join(published, "bundle", client.AttestationsDir, dossier.FileSummary)
	failsWith(t, client.ExitDone, "graph.proof has 2 steps", "verify", bundle, filepath.Join(dir, "app"), "--validators", "1", "-v", "--farm", f.Dir)

	f.Cli(client.ExitDone, "confirm", filepath.Join(dir, "app")) // its owner can still build the step again
	for _, name := range []string{"lib", "app"} {
		file, proof := filepath.Join(dir, name), filepath.Join(published, name+".proof")
		printed := f.Cli(client.ExitDone, "prove", file, "-v", "-o", proof, "--provenance", filepath.Join(published, name+".json"))
		if strings.Contains(printed, "hush-") {
			t.Errorf("gavel prove prints the withheld command:\n%s", printed)
		}
		failsWith(t, client.ExitDone, "(withheld, sha256:", "verify", file, "--proof", proof, "--source", dir, "-v", "--farm", f.Dir)
	}
	refuseText(t, published, "hush-")
}
