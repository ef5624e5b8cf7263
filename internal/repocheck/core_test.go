package repocheck

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// mapEntry is a file, or a pattern of files, in the map of a doc.go.
var mapEntry = regexp.MustCompile(`[a-z0-9_./*]+\.go\b`)

// mappedPackages are the core, and the packages whose listing is too long to explain itself.
var mappedPackages = []string{
	"raftfsm", "raftfsm/build", "worker", "api/client", "coordinator/service",
	"cmd/gavel/account", "cmd/gavel/bazel", "cmd/gavel/builds", "cmd/gavel/cli", "cmd/gavel/cluster", "cmd/gavel/jobs",
	"cmd/gavel/keys", "cmd/gavel/lab", "cmd/gavel/login", "cmd/gavel/market", "cmd/gavel/proof", "cmd/gavel/rebuild",
	"cmd/gavel/up", "cmd/gavel/worker", "internal/farmdir/newfarm",
}

// The doc.go of each mapped package lists its files. A file that the map lacks has no stage or group,
// and an entry without a file misleads a reader.
func TestTheMapsOfTheCoreHaveEveryFile(t *testing.T) {
	for _, dir := range mappedPackages {
		doc := filepath.Join(dir, "doc.go")
		mapped := map[string]bool{doc: true}
		for _, entry := range mapEntry.FindAllString(textOf(t, doc), -1) {
			files := filesLike(t, filepath.Join(dir, entry))
			if len(files) == 0 {
				t.Errorf("%s names %s, which is not there", doc, entry)
			}
			for _, file := range files {
				mapped[file] = true
			}
		}
		for _, file := range filesLike(t, filepath.Join(dir, "*.go")) {
			if !mapped[file] && !strings.HasSuffix(file, "_test.go") {
				t.Errorf("the map in %s lacks %s", doc, file)
			}
		}
	}
}

// The file of each central rule shows a worked example. Its lines must be those that the Example function prints.
func TestCentralRulesShowWhatTheirExamplesPrint(t *testing.T) {
	for _, rule := range []string{"raftfsm/auction/vickrey", "raftfsm/draw/validators", "raftfsm/build/verdict", "raftfsm/build/settle"} {
		_, output, _ := strings.Cut(textOf(t, rule+"_example_test.go"), "\t// Output:\n")
		output, _, _ = strings.Cut(output, "}\n")
		shown := strings.ReplaceAll(output, "\t// ", "//\t")
		_, after, found := strings.Cut(textOf(t, rule+".go"), "//\n"+shown)
		if shown == "" || !found || strings.HasPrefix(after, "//\t") {
			t.Errorf("%s.go does not show what its example prints:\n%s", rule, shown)
		}
	}
}

func textOf(t *testing.T, file string) string {
	t.Helper()
	raw, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(raw)
}

func filesLike(t *testing.T, pattern string) []string {
	t.Helper()
	files, err := filepath.Glob(pattern)
	if err != nil {
		t.Fatal(err)
	}
	return files
}
