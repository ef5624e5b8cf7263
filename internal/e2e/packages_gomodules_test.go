package e2e

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/longtest"
	"gavel/verify/dossier"
)

// wellKnown are programs as the Go module proxy has them. Together they need more than 50 modules.
var wellKnown = []program{
	{"github.com/mikefarah/yq/v4@v4.44.3", "yq", "."},
	{"github.com/spf13/cobra-cli@v1.3.0", "cobra-cli", "."},
	{"github.com/itchyny/gojq@v0.12.16", "gojq", "./cmd/gojq"},
}

type program struct{ module, name, main string }

// Well-known Go programs are built with one command each, and come out as they do here. One of them
// takes minutes of processor time, so usually a single one is tried.
func TestGoProgramsWithTheirModules(t *testing.T) {
	longtest.Long(t)
	t.Parallel()
	f := farmtest.New(t, "--private", "--coordinators", "1", "--workers", "2")
	programs := longtest.Some(t, 1, wellKnown)
	var packages []string
	for _, p := range programs {
		packages = append(packages, buildsAsHere(t, f, p)...)
	}
	slices.Sort(packages)
	packages = slices.Compact(packages)
	t.Logf("%d programs, %d packages", len(programs), len(packages))
	if len(packages) < 7 || len(programs) == len(wellKnown) && len(packages) < 50 {
		t.Fatalf("the attestations name %d packages: %q", len(packages), packages)
	}
	name, _, _ := strings.Cut(packages[0], "@")
	if len(f.Recalled("--package", packages[0])) == 0 || len(f.Recalled("--package", name)) == 0 || len(f.Recalled("--package", name+"@v99.0.0")) > 0 {
		t.Errorf("gavel recall does not find exactly the builds with %s", packages[0])
	}
}

// buildsAsHere has the farm build a program, compares it with what a local go build makes, and
// returns the packages that the attestations name.
func buildsAsHere(t *testing.T, f *farmtest.Farm, p program) []string {
	t.Helper()
	dir := moduleCopy(t, p.module)
	code, out, said := farmtest.Call(t.Context(), "submit", "--farm", f.Dir, "--json", "--validators", "1", "--output", p.name, dir, "--", "go", "build", "-trimpath", "-o", p.name, p.main)
	var r client.Report
	if err := json.Unmarshal([]byte(out), &r); err != nil || code != client.ExitDone || r.Verdict != "agreed" {
		t.Fatalf("%s: exit status %d, %v: %s%s", p.module, code, err, out, said)
	}
	got := filepath.Join(t.TempDir(), "out")
	f.Cli(client.ExitDone, "download", r.Build, "-o", got)
	local := filepath.Join(t.TempDir(), p.name)
	here := exec.CommandContext(t.Context(), "go", "build", "-trimpath", "-o", local, p.main)
	here.Dir, here.Env = dir, plainGo()
	if said, err := here.CombinedOutput(); err != nil {
		t.Fatalf("building %s here: %v: %s", p.module, err, said)
	}
	if !bytes.Equal(read(t, local), read(t, filepath.Join(got, p.name))) {
		t.Errorf("%s is another file than a local go build -trimpath makes", p.name)
	}
	return stated(t, f, r.Build, filepath.Join(got, p.name))
}

// plainGo is the environment of somebody who has set nothing for the go command.
func plainGo() []string {
	return slices.DeleteFunc(os.Environ(), func(kv string) bool {
		name, _, _ := strings.Cut(kv, "=")
		return slices.Contains([]string{"CGO_ENABLED", "GOFLAGS", "GOGC"}, name)
	})
}

// moduleCopy returns a writable copy of a module's files.
func moduleCopy(t *testing.T, module string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "go", "mod", "download", "-json", module).Output()
	var m struct{ Dir, Error string }
	if jerr := json.Unmarshal(out, &m); err != nil || jerr != nil || m.Dir == "" {
		t.Fatalf("downloading %s: %v, %v, %s", module, err, jerr, m.Error)
	}
	dir := filepath.Join(t.TempDir(), "src")
	if err := os.CopyFS(dir, os.DirFS(m.Dir)); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), "chmod", "-R", "u+w", dir).CombinedOutput(); err != nil {
		t.Fatalf("chmod: %s", out)
	}
	return dir
}

func read(t *testing.T, name string) []byte {
	t.Helper()
	raw, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

// stated returns the package URLs that a build's attestations name, after they were verified.
func stated(t *testing.T, f *farmtest.Farm, build, file string) (urls []string) {
	t.Helper()
	var r dossier.Report
	summary := filepath.Join(f.Dir, "attestations", build, "summary.sigstore.json")
	code, out, said := farmtest.Call(t.Context(), "verify", "--json", summary, file, "--farm", f.Dir, "--validators", "1") // the farm has two workers
	if err := json.Unmarshal([]byte(out), &r); err != nil || code != client.ExitDone {
		t.Fatalf("gavel verify: exit status %d, %v: %s%s", code, err, out, said)
	}
	for _, d := range r.Dependencies {
		urls = append(urls, d.URL)
	}
	return urls
}
