//go:build linux

package verifying

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/internal/proof/lineage"
	"gavel/internal/release/recipe"
	"gavel/internal/testkit/files"
)

// An honest file was NOT verified at the top of the clone, because its project lies in a subdirectory.
func TestAProofChoosesItsProjectUnlessTheReaderIsInOne(t *testing.T) {
	p, folder := newProject(t, ""), t.TempDir()
	jobs := string(must(os.ReadFile(filepath.Join(p.dir, "gavel.toml"))))
	projects := map[string]string{"apps/one/gavel.toml": jobs, "apps/one/src/a": "a", "two/.ci/gavel.toml": jobs, "docs/a": "a", "vendor/x/gavel.toml": jobs}
	p.commit("vendored", projects)
	p.commit("unreleased", map[string]string{"gavel.toml": "[jobs.lint]\ncommand = 'true'\n"})
	must(0, os.Remove(filepath.Join(p.dir, "gavel.toml")))
	p.commit("none", nil)
	for _, x := range []struct{ tag, project, reader, words string }{
		{"none", "apps/one/gavel.toml", ".", ""},
		{"none", "apps/one/gavel.toml", "docs", ""},
		{"none", "two/.ci/gavel.toml", "apps", ""},
		{"unreleased", "apps/one/gavel.toml", ".", ""},
		{"none", "apps/one/gavel.toml", "apps/one/src", ""},
		{"none", "apps/one/gavel.toml", "two", `the proof is for the project "apps/one/gavel.toml", but the check is for two/.ci/gavel.toml`},
		{"vendored", "apps/one/gavel.toml", ".", `run the check in the clone's directory "apps/one"`},
	} {
		c := must(recipe.Open(t.Context(), filepath.Join(p.dir, filepath.Dir(x.project)), x.tag))
		defer c.Close()
		files.Write(t, folder, map[string]string{"app": "the app", ProofName: string(must(lineage.Encode(p.proofOf(c, 2))))})
		r := Request{Tag: x.tag, Source: filepath.Join(p.dir, x.reader)}
		r.File = filepath.Join(folder, "app")
		checked := must(r.Check(t.Context()))
		checked.Close()
		names(t, x.project+" from "+x.reader, checked.Report, x.words)
		brief, chosen := checked.Report.Brief(""), !strings.HasPrefix(x.reader, "apps/one")
		if x.words == "" && (!strings.Contains(brief, "the commit's "+x.project) || strings.Contains(brief, "the proof chose the project "+x.project) != chosen) {
			t.Errorf("%s from %s:\n%s", x.project, x.reader, brief)
		}
	}
	vendored := must(recipe.Open(t.Context(), filepath.Join(p.dir, "vendor/x"), "none"))
	defer vendored.Close()
	theirs := func() (*lineage.Proof, error) { return p.proofOf(vendored, 2), nil }
	if _, err := openProject(t.Context(), p.dir, "none", theirs); !errors.Is(err, recipe.ErrNoRelease) || !strings.Contains(err.Error(), "somebody else's project") {
		t.Errorf("the proof of a vendored project: %v", err)
	}
	for _, file := range []string{"../gavel.toml", "/gavel.toml", "docs/a", "apps/one/src/gavel.toml", "apps//one/gavel.toml", "gavel.toml"} {
		if _, err := recipe.OpenFile(t.Context(), p.dir, "none", file); !errors.Is(err, recipe.ErrNoRelease) {
			t.Errorf("a proof that names %s gets %v", file, err)
		}
	}
}
