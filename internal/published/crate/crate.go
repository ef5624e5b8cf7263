// Package crate determines how a published crate relates to a commit. It reimplements the changes that cargo package
// makes to a manifest, and runs nothing.
package crate

import (
	"bytes"
	"fmt"
	"path"
	"strings"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/published/ecosystem"
)

const (
	manifestFile, originalFile = "Cargo.toml", "Cargo.toml.orig"
	lockFile, vcsFile          = "Cargo.lock", ".cargo_vcs_info.json"
)

type table = ecosystem.Table

// crate is a package with the directory of the commit that it comes from.
type crate struct {
	*ecosystem.Layout
	pkg                ecosystem.Package
	commit             ecosystem.Commit
	name, version      string
	source             *source
	shipped, committed ecosystem.Paths   // the latter below Root
	copied             map[string]string // the commit's path of a README or licence from outside Root
}

// Lay returns the layout of a crate, or nil for another package.
func Lay(pkg ecosystem.Package, commit ecosystem.Commit) *ecosystem.Layout {
	c := &crate{pkg: pkg, commit: commit, shipped: pkg.Paths(), copied: map[string]string{}}
	isPacked := c.shipped.Has(originalFile) && c.shipped.Has(manifestFile) && !ecosystem.Paths(commit.Paths()).Has(originalFile)
	if pkg.Zip || !isPacked && !strings.HasSuffix(pkg.Name, ".crate") {
		return nil
	}
	c.Layout = &ecosystem.Layout{Kind: "crate", Metadata: map[string]ecosystem.Verdict{}}
	c.findOtherCommit() // first, because another commit may explain each of the findings below
	published, err := readTOML(pkg, manifestFile)
	if err != nil {
		c.Findings = append(c.Findings, ecosystem.Judge(ecosystem.Contradicts, "its Cargo.toml cannot be read: %q", err))
		return c.Layout
	}
	if ecosystem.Sub(published, "package") == nil {
		c.Findings = append(c.Findings, ecosystem.Judge(ecosystem.Contradicts, "its Cargo.toml has no table [package]"))
		return c.Layout
	}
	c.name, c.version = ecosystem.Text(ecosystem.Sub(published, "package")["name"]), ecosystem.Text(ecosystem.Sub(published, "package")["version"])
	if want := c.name + "-" + c.version; pkg.Top != want {
		c.Findings = append(c.Findings, ecosystem.Judge(ecosystem.Contradicts, "its files are not in the one folder %q", want))
	}
	if !c.findSource() {
		return c.Layout
	}
	c.Findings = append(c.Findings, ecosystem.Identity{Name: c.name, Version: c.version, Root: c.Root}.Findings(pkg.Name)...)
	c.Source = c.sourceOf
	hasPrograms := c.judgeManifest(published)
	c.judgeOriginal()
	c.judgeCommitID()
	c.judgeLock(hasPrograms)
	c.findOmittedModules()
	c.findMissingFiles()
	return c.Layout
}

func (c *crate) findSource() bool {
	var candidates []ecosystem.Candidate
	sources := map[string]*source{}
	for _, name := range ecosystem.Named(c.commit, manifestFile) {
		own, err := readTOML(c.commit, name)
		if err != nil || ecosystem.Sub(own, "package")["name"] != c.name { // tests have broken manifests
			continue
		}
		s := newSource(c.commit, ecosystem.Dir(name), own)
		sources[name] = s
		candidates = append(candidates, ecosystem.Candidate{Path: name, Version: s.version(), Private: s.field("publish") == false})
	}
	chosen, findings, ok := ecosystem.Choose(candidates, c.name, c.version)
	c.Findings = append(c.Findings, findings...)
	if ok {
		c.source, c.Root = sources[chosen.Path], ecosystem.Dir(chosen.Path)
		c.committed = ecosystem.Below(c.commit.Paths(), c.Root)
	}
	return ok
}

func (c *crate) sourceOf(member string) string {
	if outside, ok := c.copied[member]; ok {
		return outside
	}
	return path.Join(c.Root, member)
}

func (c *crate) judgeOriginal() {
	if !c.shipped.Has(originalFile) {
		return
	}
	against := path.Join(c.Root, manifestFile)
	theirs, ok := c.pkg.Read(originalFile)
	ours, _ := c.commit.Read(against) // findSource has read it
	v := ecosystem.Judge(ecosystem.Contradicts, "it is not the commit's Cargo.toml")
	if ok && bytes.Equal(theirs, ours) {
		v = ecosystem.Judge(ecosystem.Agrees, "it is the commit's Cargo.toml")
	} else if c.version != c.source.version() {
		v.Outcome = ecosystem.Unread
	}
	v.Against = against
	c.Metadata[originalFile] = v
}

// commitID matches the id of a commit by SHA-1 or SHA-256.
var commitID = lazyregexp.New(`^[0-9a-f]{40}([0-9a-f]{24})?$`)

func (c *crate) findOtherCommit() {
	text, _ := c.pkg.Read(vcsFile)
	info, _ := ecosystem.DecodeJSON(text) // judgeCommitID reports a file that cannot be read
	if id := ecosystem.Text(ecosystem.Sub(info, "git")["sha1"]); id != c.commit.ID && commitID.MatchString(id) {
		c.OtherCommit = id
	}
}

func (c *crate) judgeCommitID() {
	if !c.shipped.Has(vcsFile) {
		return
	}
	text, _ := c.pkg.Read(vcsFile) // an unread file is no JSON
	info, err := ecosystem.DecodeJSON(text)
	git := ecosystem.Sub(info, "git")
	id := ecosystem.Text(git["sha1"])
	if _, ok := git["dirty"].(bool); ok { // each file is compared anyway
		delete(git, "dirty")
	}
	want := table{"git": table{"sha1": id}}
	if _, has := info["path_in_vcs"]; has {
		want["path_in_vcs"] = c.Root
	}
	switch differences := ecosystem.Compare(info, want); {
	case err != nil:
		c.Metadata[vcsFile] = ecosystem.Judge(ecosystem.Contradicts, "it cannot be read: %q", err)
	case len(differences) > 0:
		c.Metadata[vcsFile] = ecosystem.Judge(ecosystem.Contradicts, "%s", ecosystem.Describe(differences))
	case id != c.commit.ID:
		c.Metadata[vcsFile] = ecosystem.Judge(ecosystem.Unread, "it says that the crate was packed from another commit, %q", id)
	default:
		c.Metadata[vcsFile] = ecosystem.Judge(ecosystem.Agrees, "it names this commit")
	}
}

// findOmittedModules records a hazard if the commit has a module both as NAME.rs and as NAME/mod.rs, and the crate has
// only one of the two.
func (c *crate) findOmittedModules() {
	for _, inner := range c.committed {
		dir, ok := strings.CutSuffix(inner, "/mod.rs")
		if outer := dir + ".rs"; ok && c.committed.Has(outer) && c.shipped.Has(outer) != c.shipped.Has(inner) {
			c.hazard("it has only one of %q and %q, which are the same module", outer, inner)
		}
	}
}

func (c *crate) hazard(format string, args ...any) {
	c.Hazards = append(c.Hazards, ecosystem.Judge(ecosystem.Unread, format, args...))
}

func (c *crate) note(format string, args ...any) {
	c.Notes = append(c.Notes, fmt.Sprintf(format, args...))
}
