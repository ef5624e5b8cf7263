package published

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"

	"gavel/internal/published/archive"
	"gavel/internal/published/ecosystem"
)

// Output is a file that a successful job has made.
type Output struct {
	Job string
	// Path is the output's path in the project, and Placed its path in a release's folder.
	Path, Placed string
	Local        string // on this machine; it is read only during Offer
	// Pinned is true if the recipe names the job's image by its digest, and so do the jobs that it needs.
	Pinned bool
}

// counterpart is the single built file with which a published file is compared. A published archive cannot be explained
// by members from several built files.
type counterpart struct {
	*listing
	job     string
	pinned  bool // see Output.Pinned
	fit     int  // of the names, as published.File.Fit has it
	cleared int
	shared  int                          // paths
	made    map[string]*remainder        // its members for which the commit does not account
	judged  map[string]ecosystem.Verdict // the published metadata, in the light of this build
}

// Offer compares a job's output with each published file that still has unexplained members. If the output fits a file
// better than all earlier outputs, it becomes the built file against which that file is judged.
func (l *Ledger) Offer(ctx context.Context, o Output) error {
	built, err := list(ctx, path.Base(o.Placed), o.Local, &l.commit, l.Release.Commit)
	if err != nil {
		return fmt.Errorf("reading %s of job %s: %w", o.Path, o.Job, err)
	}
	var made map[string]*remainder
	for _, a := range l.Accounts {
		if !a.Remains() {
			continue
		}
		c := a.newCounterpart(o, built)
		if c == nil || a.built != nil && slices.Compare(c.rank(), a.built.rank()) <= 0 {
			continue
		}
		if made == nil {
			if made, err = l.commit.match(built); err != nil {
				return err
			}
		}
		c.made, a.built = made, c
		var differing []string
		for _, p := range sortedKeys(a.left) {
			if !c.clears(a.listing, p) {
				differing = append(differing, c.pathOf(p))
			}
		}
		if err := built.load(differing); err != nil {
			return err
		}
	}
	return built.err
}

func (c *counterpart) rank() []int { return []int{c.fit, c.cleared, c.shared} }

// newCounterpart compares a job's output with the published file. It returns the comparison if the output could be the
// built version of that file, and otherwise nil.
//
// Both must be archives, or both must be plain files. They must also have the same name, or else be the same kind of
// package and share at least half of the smaller one's paths.
func (a *Account) newCounterpart(o Output, built *listing) *counterpart {
	theirs := a.listing
	c := &counterpart{listing: built, job: o.Job, pinned: o.Pinned, fit: a.File.Fit(o.Path, o.Placed)}
	if (theirs.archive == nil) != (built.archive == nil) {
		return nil
	}
	for _, p := range theirs.paths {
		if built.members[p] != nil {
			c.shared++
		}
	}
	samePackage := theirs.layout.Kind == built.layout.Kind && theirs.layout.Root == built.layout.Root
	if c.fit == 0 && (theirs.archive == nil || !samePackage || c.shared == 0 || 2*c.shared < min(len(theirs.paths), len(built.paths))) {
		return nil
	}
	if samePackage && theirs.layout.WithBuild != nil {
		c.judged = theirs.layout.WithBuild(built.asPackage())
	}
	for p := range a.left {
		if c.clears(theirs, p) {
			c.cleared++
		}
	}
	return c
}

// pathOf returns the path at which the locally built file would have the given entry of the published archive. That is
// the same path, unless the built file is no archive. It is then the built file's name.
func (c *counterpart) pathOf(member string) string {
	if c.archive == nil {
		return c.name
	}
	return member
}

// clears reports whether the built file explains the published member p, because it has an equal member or equivalent
// metadata. c may be nil.
func (c *counterpart) clears(published *listing, p string) bool {
	if c == nil {
		return false
	}
	theirs, ours := published.members[p], c.members[c.pathOf(p)]
	if theirs.Kind == archive.File && c.judged[p].Outcome == ecosystem.Agrees {
		return true
	}
	if ours == nil || ours.Kind != theirs.Kind || ours.Target != theirs.Target || ours.SHA256 != theirs.SHA256 {
		return false
	}
	return theirs.Kind != archive.File || published.layout.IgnoresModes || !theirs.HasMode || theirs.Executable == ours.Executable
}

// hasSameMembers reports whether the built file has exactly the same paths as the published one. c may be nil.
func (c *counterpart) hasSameMembers(published *listing) bool {
	return c != nil && slices.Equal(c.paths, published.paths)
}

// generates reports whether the locally built archive has generated files, that is, files that the commit lacks and
// that are not metadata. The publisher's build may then have generated different files, if it used other versions of
// the tools.
func (c *counterpart) generates() bool {
	for _, r := range c.made {
		if r.reason == absent {
			return true
		}
	}
	return false
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
