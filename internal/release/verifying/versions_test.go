//go:build linux

package verifying

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/cas"
	"gavel/internal/proof/check"
	"gavel/internal/proof/lineage"
	"gavel/internal/release/recipe"
	"gavel/internal/testkit/files"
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
	proofs := map[uint8]*lineage.Proof{1: p.proofOf(p.open("v1"), 1), 2: p.proofOf(p.open("v1"), 2), 3: p.proofOf(p.open("v1"), 3)}
	for _, version := range []uint8{1, 2, 3, 1} {
		r := p.check(c, proofs[version], "the app")
		names(t, fmt.Sprint("recipe ", version), r, "")
		if r.Release.Recipe != int(version) {
			t.Errorf("the report on recipe %d names recipe %d", version, r.Release.Recipe)
		}
	}
	proofs[1].Release.Recipe = 2
	names(t, "a wrong claim", p.check(c, proofs[1], "the app"), "does not match the commit's recipe")
}

func TestACommitThatNamesItsRecipeAcceptsNoOther(t *testing.T) {
	for own, other := range map[uint8]uint8{1: 2, 2: 3, 3: 2} {
		p := newProject(t, "")
		p.commitWith("v2", fmt.Sprint("recipe = ", own))
		c, forger := p.open("v2"), p.open("v2")
		forger.Recipe = 0
		if c.Version != own {
			t.Errorf("a commit of recipe %d is released with %d", own, c.Version)
		}
		names(t, "its own", p.check(c, p.proofOf(forger, own), "the app"), "")
		names(t, "another", p.check(c, p.proofOf(forger, other), "the app"), fmt.Sprintf("uses recipe version %d, but the commit's gavel.toml accepts only recipe version %d", other, own))
	}
	p := newProject(t, "")
	p.commitWith("v2", "recipe = 4")
	if _, err := recipe.Open(t.Context(), p.dir, "v2"); err == nil || !strings.Contains(err.Error(), "does not know recipe version 4") {
		t.Errorf("a later recipe: %v", err)
	}
}

// A build got bytes that no clone has, and no report said so.
func TestTheReportNamesWhatCameThroughAPointer(t *testing.T) {
	p := newProject(t, "")
	pointer := fmt.Sprintf("version https://git-lfs.github.com/spec/v1\noid %s\nsize 3\n", cas.Of([]byte("big")).OCI())
	p.commit("v2", map[string]string{".gitattributes": "*.bin filter=lfs\n", "a.bin": pointer, "sample.txt": pointer})
	p.commitWith("v3", "images = ['"+address(manifestOf(pinned))+"']")
	c := p.open("v3")
	old := p.check(c, p.proofOf(c, 1), "the app")
	names(t, "recipe 1", old, "")
	for _, want := range []string{"note: the proof is of the older recipe 1", "a.bin, sample.txt", address(manifestOf(pinned))} {
		if !strings.Contains(old.Brief(""), want) {
			t.Errorf("the report lacks %q:\n%s", want, old.Brief(""))
		}
	}
	c = p.open("v2")
	r := p.check(c, p.proofOf(c, 2), "the app")
	names(t, "recipe 2", r, "")
	if fmt.Sprint(r.Release.LFS) != "[a.bin]" || !strings.Contains(r.Brief(""), "1 file from Git LFS") || strings.Contains(r.Brief(""), "recipe 1") {
		t.Errorf("recipe 2 has %q:\n%s", r.Release.LFS, r.Brief(""))
	}
}

// A check with a clone and without a tag makes the build's .git again, with all that git archive needs.
func TestTheGitOfRecipe2ComesFromTheClone(t *testing.T) {
	p := newProject(t, "")
	p.commit("v2", map[string]string{".gavelignore": "notes/\n", "notes/a": "left out"})
	proof := p.proofOf(p.open("v2"), 2)
	files.GitIn(t, p.dir, "gc", "-q")
	names(t, "with --source", check.Proof(proof, file("the app").Digest.Sum(), check.Options{Cluster: &p.World.Cluster, Checkout: must(check.OpenCheckout(t.Context(), p.dir))}), "")
}
