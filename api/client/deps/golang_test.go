package deps

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/api/client/deps/fetch"
	"gavel/internal/testkit/registry"
	"gavel/verify/attest"
)

// A workspace needs a module whose hash none of its files has. The project stays as it is.
func TestWorkspaceWithoutSum(t *testing.T) {
	modules(t, registry.GoModule{Path: "example.org/a", Version: "v1.0.0", Files: map[string]string{"a.go": "package a"}})
	t.Setenv("GOSUMDB", "off")
	t.Cleanup(func() { // the go command makes its directories read-only
		_ = filepath.WalkDir(os.Getenv("GOMODCACHE"), func(at string, _ os.DirEntry, _ error) error { return os.Chmod(at, 0o700) })
	})
	dir := directory(t, map[string]string{
		"go.work": "go 1.22\nuse ./m\n", "m/go.mod": "module m\ngo 1.22\nrequire example.org/a v1.0.0\n", "m/m.go": "package m\nimport _ \"example.org/a\"\n",
	})
	s, err := Bring(t.Context(), fetch.New(t.TempDir()), dir, []string{"go.work"}, Observer{})
	if err != nil || !slices.ContainsFunc(s.Packages, func(p attest.Dependency) bool { return strings.HasSuffix(p.URL, "example.org/a@v1.0.0") }) {
		t.Fatal(s, err)
	}
	if sums, _ := filepath.Glob(filepath.Join(dir, "*", "*.sum")); len(sums) > 0 {
		t.Errorf("the project got %q", sums)
	}
	if _, err := os.Stat(filepath.Join(dir, "go.work.sum")); err == nil {
		t.Error("the project got a go.work.sum")
	}
}
