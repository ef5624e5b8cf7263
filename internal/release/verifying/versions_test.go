//go:build linux

package verifying

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/internal/proof/lineage"
	"gavel/internal/release/recipe"
)

// commitWith commits further lines of [release], which is the file's last table.
func (p *project) commitWith(tag, lines string) {
	p.commit(tag, map[string]string{"gavel.toml": string(must(os.ReadFile(filepath.Join(p.dir, "gavel.toml")))) + lines + "\n"})
}

// proofOf releases a commit with a version of the recipe.
func (p *project) proofOf(c *recipe.Commit, version uint8) *lineage.Proof {
	must(0, c.Use(version))
	built := p.release(c, nil)
	return built.proof(p.All(), c)
}

func TestACommitWithoutARecipeAcceptsEachKnownOne(t *testing.T) {
	p := newProject(t, "")
	c := p.open("v1")
	if c.Version != recipe.Version {
		t.Errorf("a new release has recipe %d", c.Version)
	}
	proofs := map[uint8]*lineage.Proof{1: p.proofOf(p.open("v1"), 1), 2: p.proofOf(p.open("v1"), 2)}
	for _, version := range []uint8{1, 2, 1} {
		r := p.check(c, proofs[version], "the app")
		if names(t, fmt.Sprint("recipe ", version), r, ""); r.Release.Recipe != int(version) {
			t.Errorf("the report on recipe %d names recipe %d", version, r.Release.Recipe)
		}
	}
	proofs[1].Release.Recipe = 2
	names(t, "a wrong claim", p.check(c, proofs[1], "the app"), "is not the commit's recipe")
}

func TestACommitThatNamesItsRecipeAcceptsNoOther(t *testing.T) {
	for own, other := range map[uint8]uint8{1: 2, 2: 1} {
		p := newProject(t, "")
		p.commitWith("v2", fmt.Sprint("recipe = ", own))
		c, forger := p.open("v2"), p.open("v2")
		if forger.Recipe = 0; c.Version != own {
			t.Errorf("a commit of recipe %d is released with %d", own, c.Version)
		}
		names(t, "its own", p.check(c, p.proofOf(forger, own), "the app"), "")
		names(t, "another", p.check(c, p.proofOf(forger, other), "the app"), fmt.Sprintf("of recipe %d, but the commit's gavel.toml accepts only recipe %d", other, own))
	}
	p := newProject(t, "")
	p.commitWith("v2", "recipe = 3")
	if _, err := recipe.Open(t.Context(), p.dir, "v2"); err == nil || !strings.Contains(err.Error(), "does not know recipe 3") {
		t.Errorf("a later recipe: %v", err)
	}
}
