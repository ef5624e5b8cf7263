package builds

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/cmd/gavel/cli"
	"gavel/internal/project/detect"
	"gavel/internal/project/jobfile"
	"gavel/internal/testkit/files"
)

// initParts writes the jobs of a repository for a farm whose only image has Node. It returns the file, and what init said.
func initParts(t *testing.T, all map[string]string) (text, said string) {
	t.Helper()
	dir := t.TempDir()
	files.Write(t, dir, all)
	repo, err := detect.LookAll(dir)
	if err != nil {
		t.Fatal(err)
	}
	f, has := &InitFlags{write: true}, farmOffer{images: []detect.Image{{Names: []string{"node:22"}}}, release: &jobfile.Release{}}
	var parts []*InitPart
	for _, p := range repo.Parts {
		parts = append(parts, f.prepare(t.Context(), dir, p, has))
	}
	var out strings.Builder
	term := &cli.Terminal{Out: &out, Err: &out}
	parts = leaveOutUnbuildable(repo, parts)
	describeParts(term, repo, parts)
	if err := f.writeJobs(term, dir, repo, parts, has); err != nil {
		t.Fatal(err)
	}
	raw, err := os.ReadFile(filepath.Join(dir, jobfile.Name))
	if err != nil {
		t.Fatal(err)
	}
	return string(raw), out.String()
}

func TestInitReleasesAllPartsThatTheFarmCanBuild(t *testing.T) {
	text, said := initParts(t, map[string]string{
		"a/package.json": `{"name": "a", "version": "1.2.0", "scripts": {"test": "node a.js"}}`,
		"b/package.json": `{"name": "b", "version": "1.2.0", "scripts": {"test": "node b.js"}}`,
		"c/Cargo.toml":   "[package]\nname = 'c'\nversion = '3.0.0'\n", "c/src/lib.rs": "",
	})
	if !strings.Contains(text, `jobs = ["a-build", "b-build", "a-test", "b-test"]`) || strings.Contains(text, "own-version") {
		t.Errorf("init wrote\n%s", text)
	}
	for _, want := range []string{"a, b: gavel cannot count", "left out c: the farm has no image that is known to have cargo", "tag the commit as v1.2.0"} {
		if strings.Count(said, want) != 1 {
			t.Errorf("want %q once in\n%s", want, said)
		}
	}
}

// The release of a private package had node_modules.
func TestInitWritesNoReleaseForAPrivatePackageWithoutABuild(t *testing.T) {
	text, said := initParts(t, map[string]string{
		"package.json": `{"private": true, "devDependencies": {"mocha": "1"}, "scripts": {"test": "mocha"}}`, "package-lock.json": "{}",
	})
	if strings.Contains(text, "[release]") || strings.Contains(text, "node_modules") || strings.Contains(said, "gavel release") || !strings.Contains(text, "[jobs.test]") {
		t.Errorf("init wrote\n%s\nand said\n%s", text, said)
	}
}
