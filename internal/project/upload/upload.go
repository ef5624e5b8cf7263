// Package upload selects the files of a directory that become a build's inputs, and uploads them to the farm's store.
//
// It omits farm directories, gavel's private keys and proofs, known secrets that git does not track, and the paths that
// .gavelignore lists. It replaces each .git by one that has nothing private.
// On request it also omits the files that git ignores. It sets the files' timestamps so that outdated build products
// are rebuilt. It never submits a build; package client does that.
package upload

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	reapi "gavel/api/action"
	"gavel/api/refusal"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/internal/display/words"
)

// Inputs is a directory that is uploaded as the inputs of an action.
type Inputs struct {
	Dir    string
	Whole  bool // all of dir is uploaded as it is
	Action *reapi.Action
	// Git omits the files that git ignores, and makes the inputs the same for every clone of a commit.
	Git bool
	// Scope limits the inputs further. It has no effect if the action names a source commit.
	Scope Scope
	// Added lists files from outside Dir that the build sees inside the directory.
	Added []Added
	// Products are the paths where builds write their results. Files there are uploaded only if git tracks them, so that
	// earlier results do not change the inputs.
	Products []string
	// Made lists results of other builds that this build gets as inputs. They replace the directory's own files at the same
	// paths.
	Made []Made
	// Listed, unless nil, is called with the entries that are uploaded. It is not called if the action names a source
	// commit.
	Listed func([]tree.Entry)
	Observer

	// Upload sets these for Missed.
	stayedHome []string // what was left out, and what a line in .gavelignore would send
	ignored    []string // what was left out because git ignores it
}

// Added is a file from outside the uploaded directory that is added to a build's inputs.
type Added struct {
	Path   string // in the directory
	Local  string // where it is
	Digest cas.Digest
}

// Upload uploads the directory to the farm's store, and sets it as the action's input root. If the action names a
// source commit, the input root is the whole checkout, and a subdirectory becomes the action's working directory.
func (o *Inputs) Upload(ctx context.Context, store cas.Uploader) (totals tree.Totals, err error) {
	if o.Action.Source != "" {
		o = o.wholeCheckout(ctx)
	}
	progress := &Transfer{To: &o.Observer, Verb: Uploading, Dir: o.Dir}
	defer func() { progress.End(err == nil) }()
	pick := o.selectDirectory
	if o.Action.Source != "" {
		pick = o.selectCommit
	}
	entries, s, err := pick(ctx, progress.Show)
	if errors.Is(err, fs.ErrPermission) {
		err = refusal.Because(fmt.Errorf("%w. Nothing was submitted. To skip the unreadable path, list it in %s", err, IgnoreName))
	}
	if err != nil {
		return tree.Totals{}, err
	}
	defer s.close()
	if entries, err = s.withoutGitCredentials(entries, o.Whole || s.commit); err != nil {
		return tree.Totals{}, err
	}
	if s.byGit && !s.commit {
		err = s.restoreLineEnds(entries)
	}
	if err == nil && !o.Whole && !s.commit {
		entries, err = s.addGitDirs(ctx, entries, o.Action.InputEpoch())
	}
	if err == nil && !s.scope.NoCommit {
		err = o.setCommitVariables(ctx, s.checkout)
	}
	if err != nil {
		return tree.Totals{}, refusal.Unsubmitted(err)
	}
	if o.Listed != nil && o.Action.Source == "" {
		o.Listed(entries)
	}
	o.Moved("", "", tree.Progress{})
	if o.LeftLinks != nil && len(s.links) > 0 {
		o.LeftLinks(s.takeLinks())
	}
	s.reportExcluded(o.Tell)
	o.stayedHome = s.sendable()
	if s.byGit {
		o.ignored = s.ignored
	}
	if len(s.added) > 0 {
		o.TellDetail("added to the inputs, because an --output is in it: %s", words.Paths(s.added))
	}
	s.reportGitFindings(o.Tell, entries)
	o.Action.InputRoot, totals, err = tree.UploadScanned(ctx, store, o.Dir, entries, tree.Options{Progress: progress.Show, Instead: s.instead})
	return totals, err
}

// selectDirectory selects the inputs of an action that names no source commit.
func (o *Inputs) selectDirectory(ctx context.Context, progress func(tree.Progress)) ([]tree.Entry, *selection, error) {
	if !o.Whole && isGitDir(o.Dir) {
		return nil, nil, refusal.Because(fmt.Errorf("%s is a git directory, which holds the stash, dropped commits and credentials. Nothing was submitted. Give a checkout instead", o.Dir))
	}
	c, err := o.openCheckout(ctx)
	if err != nil {
		return nil, nil, err
	}
	s := &selection{dir: o.Dir, outputs: o.outputsHere(), products: o.Products, checkout: c, byGit: o.Git && c != nil, scope: o.Scope}
	s.scope.findDirs()
	if s.byGit {
		s.products = slices.AppendSeq(slices.Clone(s.products), maps.Keys(s.outputs))
	}
	options := tree.Options{}
	if !o.Whole {
		options = s.options()
	}
	options.Progress = progress
	entries, err := s.scanDir(ctx, options)
	if err == nil && !o.Whole {
		entries, err = s.withoutLinkedSecrets(entries)
	}
	if err != nil {
		return nil, nil, err
	}
	if s.scope.Only != nil || s.scope.NoCommit && s.byGit {
		entries = withoutEmptyDirs(entries)
	}
	if !o.Whole {
		entries, s.added = o.addOutputDirs(o.replaceProducts(s, entries))
	}
	entries, err = o.insertAdded(s, entries)
	o.Action.Anew = slices.ContainsFunc(entries, func(e tree.Entry) bool { return s.isOutput(e.Path) })
	return entries, s, err
}

// insertAdded inserts the files of o.Added into the sorted list of entries.
func (o *Inputs) insertAdded(s *selection, entries []tree.Entry) ([]tree.Entry, error) {
	if s.instead == nil {
		s.instead = map[string]tree.Instead{}
	}
	for _, a := range o.Added {
		at, found := slices.BinarySearchFunc(entries, a.Path, func(e tree.Entry, p string) int { return strings.Compare(e.Path, p) })
		if found {
			if entries[at].Digest == a.Digest {
				continue
			}
			return nil, refusal.OfOption("fetch", refusal.Unsubmitted(fmt.Errorf("the directory %s already has a file %s with different content: give another path for the fetched file", o.Dir, a.Path)))
		}
		entries = slices.Insert(entries, at, tree.Entry{Path: a.Path, Type: tree.File, Digest: a.Digest})
		s.instead[a.Path] = tree.Instead{File: a.Local}
	}
	return entries, nil
}

// outputsHere returns the set of declared outputs, as paths relative to o.Dir. If an output's directory is reached
// through a symlink, the set also has the resolved path.
func (o *Inputs) outputsHere() map[string]bool {
	all := map[string]bool{}
	top, err := filepath.EvalSymlinks(o.Dir)
	for _, declared := range o.Action.Declared() {
		p := path.Join(o.Action.WorkDir, declared)
		all[p] = true
		behind, lerr := filepath.EvalSymlinks(filepath.Join(o.Dir, path.Dir(p)))
		if err != nil || lerr != nil {
			continue // nothing is there yet
		}
		if below, err := filepath.Rel(top, behind); err == nil && filepath.IsLocal(below) {
			all[path.Join(filepath.ToSlash(below), path.Base(p))] = true
		}
	}
	return all
}
