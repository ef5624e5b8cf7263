// Package published determines where each member of a published file comes from. A member is accounted for if the
// commit has it at that path, if it is metadata equivalent to the commit's manifest, or if a job has built the same
// bytes at that path. The report lists every other member, unless the reader accepts its digest.
// Equal content at another path is never enough. An archive passes
// only as a whole: one that lacks a part of its package or of the commit gets a finding.
//
// The package builds nothing, and runs no code from the published file or the clone.
package published

import (
	"context"
	"fmt"
	"path"
	"slices"

	"gavel/internal/base/gitcheckout"
	"gavel/internal/published/compare"
	"gavel/internal/published/ecosystem"
)

// The possible sources of the jobs: the commit's gavel.toml, the user's own file, or a guess.
const (
	OfCommit = "commit"
	OfReader = "reader"
	Guessed  = "guess"
)

// Ledger tracks the comparison of several published files with one commit. It is not safe for concurrent use.
type Ledger struct {
	Release  *gitcheckout.Tag
	Accounts []*Account
	// Build describes the jobs that ran, or why none could run. The caller sets it.
	Build Build
	// Accepted is the reader's list, which the caller may set.
	Accepted Accepted

	commit  commit
	skipped []Skipped
}

// Account tracks which members of one published file are still unexplained.
type Account struct {
	File *compare.File
	// Exhausted is true if every job that could make the file has run successfully. The caller sets it.
	Exhausted bool

	listing  *listing // nil if the file cannot be read
	left     map[string]*remainder
	findings []ecosystem.Verdict
	partial  []ecosystem.Verdict // why the archive is only a part of the commit; a job may pack the same part
	built    *counterpart        // nil until a job has made one
}

// Open compares the files that paths name with a tag or a commit of a clone. If it succeeds, the caller must close the ledger.
func Open(ctx context.Context, clone, release string, paths []string) (_ *Ledger, err error) {
	files, err := compare.List(paths)
	if err != nil {
		return nil, err
	}
	l := &Ledger{}
	files, l.skipped = withoutCompanions(files)
	if l.Release, err = findRelease(ctx, clone, release); err != nil {
		return nil, fmt.Errorf("%w. The check needs a clone with the release: --source names the clone, and --release takes a tag or a commit's id, but no branch", err)
	}
	defer func() {
		if err != nil {
			l.Close()
		}
	}()
	if err := l.commit.read(ctx, l.Release); err != nil {
		return nil, err
	}
	for _, f := range files {
		a, err := l.account(ctx, f)
		if err != nil {
			return nil, err
		}
		l.Accounts = append(l.Accounts, a)
	}
	return l, nil
}

// Close ends the processes that read the clone.
func (l *Ledger) Close() { l.commit.close() }

func (l *Ledger) account(ctx context.Context, f *compare.File) (_ *Account, err error) {
	a := &Account{File: f}
	if f.Path == "" {
		a.findings = []ecosystem.Verdict{{Outcome: ecosystem.Unread, Why: "it is no regular file"}}
		return a, nil
	}
	listed, err := list(ctx, f.Name, f.Path, &l.commit, l.Release.Commit)
	if err != nil {
		a.findings = []ecosystem.Verdict{{Outcome: ecosystem.Unread, Why: "gavel cannot read it, so nothing in it was checked: " + err.Error()}}
		return a, ctx.Err()
	}
	a.listing = listed
	if a.left, err = l.commit.match(listed); err != nil {
		return nil, err
	}
	if listed.archive != nil {
		a.findings = append(l.commit.containerFindings(listed), listed.layout.Findings...)
	}
	if listed.archive != nil && listed.layout.Kind == "" {
		a.partial = l.commit.partFindings(listed)
	}
	for _, p := range sortedKeys(listed.layout.Metadata) {
		if listed.members[p] == nil {
			v := listed.layout.Metadata[p]
			a.findings = append(a.findings, ecosystem.Verdict{Outcome: v.Outcome, Why: fmt.Sprintf("%q: %s", p, v.Why)})
		}
	}
	listed.forget(a.left)
	return a, nil
}

// Has reports whether the commit has a file.
func (l *Ledger) Has(p string) bool { return l.commit.files[path.Join(l.Release.Prefix, p)] != nil }

// Remains reports whether the file has unexplained members or hazards that a build could still explain.
func (a *Account) Remains() bool {
	if a.listing == nil {
		return false
	}
	for p, r := range a.left {
		if r.reason != undecided && !a.built.clears(a.listing, p) {
			return true
		}
	}
	return len(a.doubts()) > 0
}

// doubts returns the findings that a build could take back, and that no build has taken back yet.
func (a *Account) doubts() (open []ecosystem.Verdict) {
	if !a.built.confirmsPart(a.listing) {
		open = append(open, a.partial...)
	}
	if !a.built.hasSameMembers(a.listing) {
		open = append(open, a.listing.layout.Hazards...)
	}
	return open
}

// MetByName reports whether a job has made a file with the published file's name.
func (a *Account) MetByName() bool { return a.built != nil && a.built.fit > 0 }

// buildFiles are the names of build files whose presence marks an archive as a source archive.
var buildFiles = []string{"configure.ac", "configure.in", "Makefile.am", "Makefile", "CMakeLists.txt", "meson.build", "go.mod"}

// The kinds of file that belong to no ecosystem.
const (
	KindSources = "source archive"
	kindArchive = "archive"
	kindPlain   = "file"
)

// unsupported maps the suffixes of packages whose members gavel cannot find in a commit to their kinds.
var unsupported = map[string]string{".gem": "gem", ".jar": "jar"}

// isUnsupported reports whether the file is such a package, and no job has made one with which to compare it.
func (a *Account) isUnsupported() bool {
	return a.built == nil && len(a.left) > 0 && a.Kind() == unsupported[path.Ext(a.listing.name)]
}

// Kind returns the kind of the published file, such as "crate" or KindSources.
func (a *Account) Kind() string {
	switch l := a.listing; {
	case l == nil || l.archive == nil:
		return kindPlain
	case l.layout.Kind != "":
		return l.layout.Kind
	case unsupported[path.Ext(l.name)] != "":
		return unsupported[path.Ext(l.name)]
	case slices.ContainsFunc(buildFiles, func(name string) bool { return l.members[name] != nil }):
		return KindSources
	}
	return kindArchive
}

// IsMakeDist reports whether the file looks like a tarball of Automake: it has the commit's Makefile.am, and a configure that the commit lacks.
func (a *Account) IsMakeDist() bool {
	generated := a.left["configure"]
	return generated != nil && generated.reason == absent && a.listing.members["Makefile.am"] != nil && a.left["Makefile.am"] == nil
}
