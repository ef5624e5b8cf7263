package recipe

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"

	"gavel/api/action"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/internal/deps"
	"gavel/internal/project/jobfile"
	"gavel/internal/project/upload"
	"gavel/verify/attest"
)

// Results maps each job to its outputs, with paths relative to the job's directory. A caller that only verifies a release
// may leave Made.Local empty.
type Results map[*jobfile.Job][]upload.Made

// Action is the action of one job, with its digest.
type Action struct {
	action.Action
	// Blobs are the encoded action, command and directories.
	Blobs map[cas.Digest][]byte

	open      map[cas.Digest]opener // by digest: a function that opens the input file; the packages' files are not included
	packages  *deps.Set
	sizeBytes int64
}

// Action returns the job's action. `results` holds the outputs of the jobs that j needs. Action is safe for concurrent use.
func (j *Job) Action(results Results) (*Action, error) {
	a := &Action{Action: j.Order.Action, open: maps.Clone(j.files.open), packages: j.packages}
	a.Env = slices.Clone(a.Env)
	in := &upload.Inputs{Dir: j.files.dir, Action: &a.Action}
	for _, need := range j.Needs {
		for _, m := range results[need] {
			if seen, ok := j.Sees(need, m.Path); ok {
				m.Path = seen
				in.Made = append(in.Made, m)
			}
		}
	}
	for _, f := range j.fetched {
		in.Added = append(in.Added, upload.Added{Path: f.Path, Local: f.Local, Digest: f.Digest})
	}
	entries, instead, err := in.Complete(j.files.entries)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if local := instead[e.Path].File; local != "" && e.Type == tree.File {
			a.open[e.Digest] = onDisk(local)
		}
	}
	if !j.packages.Empty() || len(j.fetched) > 0 {
		entries, err = j.besidePackages(&a.Action, entries)
	}
	if err == nil {
		err = a.encode(entries)
	}
	if err != nil {
		return nil, fmt.Errorf("the inputs of job %s cannot be assembled: %w", j.Name, err)
	}
	return a, nil
}

// besidePackages returns the input tree of a build with packages: one directory for the sources and one for the
// packages. It also sets the action's working directory, variables and dependencies.
func (j *Job) besidePackages(a *action.Action, sources []tree.Entry) (all []tree.Entry, err error) {
	for dir, entries := range map[string][]tree.Entry{attest.SourceDir: sources, attest.DependenciesDir: j.packages.Entries()} {
		all = append(all, tree.Entry{Path: dir, Type: tree.Dir})
		for _, e := range entries {
			e.Path = dir + "/" + e.Path
			all = append(all, e)
		}
	}
	slices.SortFunc(all, byPath)
	j.packages.Apply(a, j.own)
	a.WorkDir, a.Dependencies = attest.SourceDir, slices.Clone(j.packages.Packages)
	for _, f := range j.fetched {
		a.Dependencies = append(a.Dependencies, f.Package)
	}
	slices.SortFunc(a.Dependencies, attest.CompareDependencies)
	a.Dependencies = slices.Compact(a.Dependencies)
	a.DependencyRoot, _, err = tree.Directories(j.packages.Entries())
	return all, err
}

func (a *Action) encode(entries []tree.Entry) (err error) {
	if err := tree.CheckCollected(entries, tree.Limits{}); err != nil {
		return err
	}
	for _, e := range entries {
		a.sizeBytes += e.Digest.Size
	}
	if a.InputRoot, a.Blobs, err = tree.Directories(entries); err != nil {
		return err
	}
	encoded, command, err := a.Encode()
	a.Blobs[a.Digest], a.Blobs[a.Command] = encoded, command
	return err
}

// Upload stores the action with all its inputs, and returns the inputs' total size.
func (a *Action) Upload(ctx context.Context, to cas.Uploader) (sizeBytes int64, _ error) {
	open := maps.Clone(a.open)
	for d, raw := range a.Blobs {
		open[d] = inMemory(raw)
	}
	missing, err := to.Missing(ctx, slices.Collect(maps.Keys(open)))
	var blobs []cas.Blob
	for _, d := range missing {
		blobs = append(blobs, cas.Blob{Digest: d, Open: func() (io.ReadCloser, error) {
			in, err := open[d]()
			if err != nil {
				return nil, err
			}
			return struct {
				io.Reader
				io.Closer
			}{cas.Verify(d, in), in}, nil
		}})
	}
	if err == nil {
		err = to.Upload(ctx, blobs, func(cas.Digest) {})
	}
	if err != nil {
		return 0, fmt.Errorf("uploading the commit's files: %w", err)
	}
	if !a.packages.Empty() {
		_, _, err = a.packages.Upload(ctx, to, func(tree.Progress) {})
	}
	return a.sizeBytes, err
}
