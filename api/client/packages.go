package client

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	reapi "gavel/api/action"
	"gavel/api/client/deps"
	"gavel/api/client/deps/fetch"
	"gavel/api/client/upload"
	"gavel/api/refusal"
	"gavel/api/words"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/raftfsm/build"
	"gavel/sandbox"
	"gavel/verify/attest"
)

// maxPackages keeps an action with all its packages below cas.MaxActionBytes, at some 120 bytes each.
const maxPackages = 7000

// brought is what a build gets besides its directory.
type brought struct {
	set   *deps.Set // what lock files name; nil for nothing
	files []deps.Here
}

// bring downloads what the lock files of an order name, and the files that it fetches. It returns
// nil if there is nothing. rules are those of the farm.
func (f *Farm) bring(ctx context.Context, o *Order, rules build.Rules) (*brought, error) {
	locks, found, err := o.lockFiles(f.Tell)
	toolchain := ""
	if !o.Whole && (found || len(locks) > 0) {
		toolchain = deps.Toolchain(o.Action.Env)
	}
	if err != nil || len(locks)+len(o.Fetch)+len(toolchain) == 0 {
		return nil, err
	}
	if o.Action.Source != "" && len(o.Fetch) > 0 {
		return nil, refusal.Malformed("--source and --fetch exclude each other: with --source the build's files are exactly the commit's")
	}
	dir, err := deps.CacheDir()
	if err != nil {
		return nil, refusal.Because(fmt.Errorf("there is no place for downloaded packages: %w. Nothing was submitted", err))
	}
	web := fetch.New(dir)
	observer := deps.Observer{Say: f.Tell, Moving: func(p fetch.Progress) {
		f.Moved(upload.Downloading, "packages", tree.Progress{Blobs: p.Files, MovedBlobs: p.Done, BlobBytes: p.Bytes, MovedBlobBytes: p.DoneBytes})
	}}
	defer f.Moved("", "", tree.Progress{})
	out := &brought{}
	if out.files, err = deps.Files(ctx, web, o.Fetch, observer); err != nil {
		return nil, err
	}
	named := "go.sum" // which a user can name to make an error of a missing toolchain
	if len(locks) > 0 {
		named = locks[0]
	}
	if found && len(locks)+len(toolchain) > 0 {
		if where := o.namesWorkRoot(); where != "" && o.NeedPackages {
			return nil, refusal.Because(fmt.Errorf("%s names a path in %s, and with the packages of %s the directory is in %[2]s/%[4]s: change the path and name the lock file, or give --lock %[5]s. Nothing was submitted", where, sandbox.WorkRoot, named, attest.SourceDir, deps.None))
		} else if where != "" {
			f.Tell("%s names a path in %s, so the build gets no packages: with --lock %s the directory is in %s/%s", where, sandbox.WorkRoot, named, sandbox.WorkRoot, attest.SourceDir)
			locks, toolchain = nil, ""
		} else if len(locks) > 0 {
			f.Tell("%s belongs to the command, so the build gets the packages that it names (--lock %s: none)", words.Paths(locks), deps.None)
		}
	}
	out.set, err = deps.BringWith(ctx, web, o.Dir, locks, toolchain, observer)
	if err == nil && !out.set.Empty() {
		err = o.statable(rules)
	}
	if err != nil && found && !o.NeedPackages && ctx.Err() == nil && !errors.Is(err, fetch.ErrReplaced) {
		// The directory or the image may have the packages, as before gavel brought any.
		f.Tell("the build gets no packages, because %s. It goes on with what %s and the image have; --lock %s makes this an error",
			strings.TrimSuffix(err.Error(), ". Nothing was submitted"), o.Dir, named)
		out.set, err = &deps.Set{}, nil
	}
	if err != nil {
		return nil, err
	}
	if n := len(out.set.Packages) + len(out.files); n > maxPackages {
		return nil, refusal.Because(fmt.Errorf("the build needs %d packages, and at most %d can be listed: vendor them, and give --lock %s. Nothing was submitted", n, maxPackages, deps.None))
	}
	if out.set.Empty() && len(out.files) == 0 {
		return nil, nil
	}
	return out, nil
}

// namesWorkRoot says which part of an order names a path in sandbox.WorkRoot, or returns "". Commands
// start there, but for builds with packages.
func (o *Order) namesWorkRoot() string {
	if slices.ContainsFunc(o.Action.Argv, sandbox.NamesWorkRoot) {
		return "the command"
	}
	for _, v := range o.Action.Env {
		if sandbox.NamesWorkRoot(v.Value) {
			return "variable " + v.Name
		}
	}
	return ""
}

// lockFiles returns the lock files of an order. found says that nobody named them.
func (o *Order) lockFiles(say func(string, ...any)) (locks []string, found bool, err error) {
	switch {
	case o.Whole:
		return nil, false, nil
	case o.Locks == nil:
		locks = deps.Find(o.Dir, o.Action.Argv)
		if advice := deps.LeftOut(o.Dir, o.Action.Argv); advice != "" {
			say("%s", advice)
		}
		return locks, true, nil
	}
	locks, err = deps.Check(o.Dir, o.Locks)
	return locks, false, err
}

// statable refuses an order whose attestation would say that the inputs are a commit's files, on
// a farm whose rules know no packages beside them.
func (o *Order) statable(rules build.Rules) error {
	if o.Action.Source == "" || rules.Has(build.RulePackagesListed) {
		return nil
	}
	return refusal.Because(fmt.Errorf("this farm has rules %d, and a commit can be built with packages since rules %d: switch it with gavel cluster rules newest, or leave --source out. Nothing was submitted", max(rules, build.RulesFirst), build.RulePackagesListed.Since()))
}

// place uploads packages and puts them beside the action's inputs, which are uploaded already.
// given are variables that the user set, which count more. It returns the size of the packages.
func (f *Farm) place(ctx context.Context, a *reapi.Action, b *brought, given []attest.EnvVar, store cas.Uploader, rules build.Rules) (int64, error) {
	var root cas.Digest
	var totals tree.Totals
	var err error
	if b.set.Empty() {
		root = cas.Empty // every store has it
	} else {
		progress := &upload.Transfer{To: &f.Observer, Verb: upload.Uploading, Dir: "packages"}
		root, totals, err = b.set.Upload(ctx, store, progress.Show)
		progress.End(err == nil)
	}
	if err != nil {
		return 0, err
	}
	var top tree.Directory
	for name, d := range map[string]cas.Digest{attest.SourceDir: a.InputRoot, attest.DependenciesDir: root} {
		part, err := tree.NewComponent(name)
		if err != nil {
			return 0, err
		}
		top.Directories = append(top.Directories, tree.DirectoryNode{Name: part, Digest: d})
	}
	raw, err := top.Encode()
	if err != nil {
		return 0, err
	}
	if err := uploadSmall(ctx, store, raw); err != nil {
		return 0, fmt.Errorf("uploading the list of inputs: %w", err)
	}
	a.InputRoot, a.WorkDir = cas.Of(raw), path.Join(attest.SourceDir, a.WorkDir)
	b.set.Apply(a, given)
	if !rules.Has(build.RulePackagesListed) {
		f.Tell("this farm has older rules, so attestations do not list the packages: gavel cluster rules newest switches it")
		return totals.Bytes, nil
	}
	a.DependencyRoot, a.Dependencies = root, slices.Clone(b.set.Packages)
	for _, here := range b.files {
		a.Dependencies = append(a.Dependencies, here.Package)
	}
	slices.SortFunc(a.Dependencies, attest.CompareDependencies)
	a.Dependencies = slices.CompactFunc(a.Dependencies, func(x, y attest.Dependency) bool { return attest.CompareDependencies(x, y) == 0 })
	return totals.Bytes, nil
}

// added returns the fetched files as the upload takes them.
func (b *brought) added() (out []upload.Added) {
	if b == nil {
		return nil
	}
	for _, here := range b.files {
		out = append(out, upload.Added{Path: here.Path, Local: here.Local, Digest: here.Digest})
	}
	return out
}
