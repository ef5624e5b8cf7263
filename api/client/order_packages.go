package client

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"

	reapi "gavel/api/action"
	"gavel/api/refusal"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/internal/deps"
	"gavel/internal/deps/fetch"
	"gavel/internal/display/words"
	"gavel/internal/project/upload"
	"gavel/sandbox"
	"gavel/verify/attest"
)

// maxPackages keeps an action with all its packages below cas.MaxActionBytes.
// Each package takes about 120 bytes.
const maxPackages = 7000

// extraInputs holds the downloaded packages and files that a build gets in addition to its directory.
type extraInputs struct {
	set   *deps.Set // the packages from the lock files; may be nil
	files []deps.Here
}

// fetchPackages downloads the packages in an order's lock files, and the files in its Fetch list. It returns nil if there is nothing to download.
// processor is that of the workers, or "" if it is unknown.
func (f *Farm) fetchPackages(ctx context.Context, o *Order, processor string) (*extraInputs, error) {
	locks, found, err := o.lockFiles(f.Tell)
	toolchain := ""
	if !o.Whole && (found || len(locks) > 0) {
		toolchain = deps.Toolchain(o.Action.Env)
	}
	if err != nil || len(locks)+len(o.Fetch)+len(toolchain) == 0 {
		return nil, err
	}
	if o.Action.Source != "" && len(o.Fetch) > 0 {
		return nil, refusal.Malformed("--source and --fetch cannot be used together: --source allows only the files in the commit")
	}
	dir, err := deps.CacheDir()
	if err != nil {
		return nil, refusal.Unsubmitted(fmt.Errorf("the cache directory for downloaded packages cannot be used: %w", err))
	}
	web := fetch.New(dir)
	web.Processor = processor
	observer := deps.Observer{Say: f.Tell, Moving: func(p fetch.Progress) {
		f.Moved(upload.Downloading, "packages", tree.Progress{Blobs: p.Files, MovedBlobs: p.Done, BlobBytes: p.Bytes, MovedBlobBytes: p.DoneBytes})
	}}
	defer f.Moved("", "", tree.Progress{})
	out := &extraInputs{}
	if out.files, err = deps.Files(ctx, web, o.Fetch, observer); err != nil {
		return nil, refusal.OfOption("fetch", err)
	}
	named := "go.sum" // the lock file that messages suggest for --lock; go.sum if only a Go toolchain is needed
	if len(locks) > 0 {
		named = locks[0]
	}
	if found && len(locks)+len(toolchain) > 0 {
		if where := o.namesWorkRoot(); where != "" && o.NeedPackages {
			return nil, refusal.Unsubmitted(fmt.Errorf("%s names a path in %s, but adding the packages from %s moves the sources to %[2]s/%[4]s. Change that path to point into the new directory, and give the lock file with --lock. Or, to fetch no packages, give --lock %[5]s", where, sandbox.WorkRoot, named, attest.SourceDir, deps.None))
		} else if where != "" {
			f.Tell("%s names a path in %s, so the build gets no packages: adding packages would move the sources. To add the packages anyway, give --lock %s. The sources are then in %s/%s", where, sandbox.WorkRoot, named, sandbox.WorkRoot, attest.SourceDir)
			locks, toolchain = nil, ""
		} else if len(locks) > 0 {
			f.TellDetail("the build gets the packages listed in %s, because the command runs a tool that uses this kind of lock file (--lock %s turns this off)", words.Paths(locks), deps.None)
		}
	}
	out.set, err = deps.Bring(ctx, web, o.Dir, locks, toolchain, observer)
	if err != nil && found && !o.NeedPackages && ctx.Err() == nil && !errors.Is(err, fetch.ErrReplaced) {
		// Continue without the packages, because the directory or the image may already contain them. With earlier
		// releases, users had to supply packages in that way.
		if refused, ok := errors.AsType[*refusal.Error](err); ok {
			err = refused.Err
		}
		f.Tell("the build gets no packages, because %v. It runs with only the files of %s and the image. To stop with an error when packages are missing, give --lock %s", err, o.Dir, named)
		out.set, err = &deps.Set{}, nil
	}
	if err != nil {
		return nil, refusal.OfOption("lock", err)
	}
	if n := len(out.set.Packages) + len(out.files); n > maxPackages {
		return nil, refusal.OfOption("lock", refusal.Unsubmitted(fmt.Errorf("the build needs %d packages, but the limit is %d: vendor them, and give --lock %s", n, maxPackages, deps.None)))
	}
	if out.set.Empty() && len(out.files) == 0 {
		return nil, nil
	}
	return out, nil
}

// namesWorkRoot returns "the command" or "variable NAME" if that part of the order mentions a path in sandbox.WorkRoot, and
// "" otherwise. Adding packages would break such a path, because it moves the sources from WorkRoot into a subdirectory.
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

// lockFiles returns the lock files of an order. `found` is true if they were detected automatically.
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
	return locks, false, refusal.OfOption("lock", err)
}

// uploadPackages uploads the packages and returns their total size. It gives the action a new input root with two subdirectories: the sources, which
// are already uploaded, and the packages. `given` holds the user's environment variables, which override those that the packages need.
func (f *Farm) uploadPackages(ctx context.Context, a *reapi.Action, b *extraInputs, given []attest.EnvVar, store cas.Uploader) (int64, error) {
	var root cas.Digest
	var totals tree.Totals
	var err error
	if b.set.Empty() {
		root = cas.Empty // every store has the empty blob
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
	a.DependencyRoot, a.Dependencies = root, slices.Clone(b.set.Packages)
	for _, here := range b.files {
		a.Dependencies = append(a.Dependencies, here.Package)
	}
	slices.SortFunc(a.Dependencies, attest.CompareDependencies)
	a.Dependencies = slices.CompactFunc(a.Dependencies, func(x, y attest.Dependency) bool { return attest.CompareDependencies(x, y) == 0 })
	return totals.Bytes, nil
}

func (b *extraInputs) added() (out []upload.Added) {
	if b == nil {
		return nil
	}
	for _, here := range b.files {
		out = append(out, upload.Added{Path: here.Path, Local: here.Local, Digest: here.Digest})
	}
	return out
}
