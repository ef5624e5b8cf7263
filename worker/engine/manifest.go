package engine

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"

	"gavel/cas"
	"gavel/cas/tree"
	"gavel/raftfsm/build"
	"gavel/sandbox"
)

// Statuses maps the sandbox's status of a command to the status in a result.
var Statuses = map[sandbox.Status]build.Status{
	sandbox.Exited: build.StatusExited, sandbox.Signaled: build.StatusSignaled, sandbox.Timeout: build.StatusTimeout,
	sandbox.OOM: build.StatusOOM, sandbox.MissingOutput: build.StatusMissingOutput,
}

// Manifest returns the full description of a result: how the command ended, its inline files, and all files in dir
// below the declared outputs. Some outputs cannot be stored in a tree, for example too many files or a name that is not
// UTF-8. They count as missing, and note says why. That outcome depends only on the command, so it is the same on every
// machine. An error means that dir could not be read.
func Manifest(ctx context.Context, res sandbox.Result, dir string, declared []string) (m *build.Manifest, note string, err error) {
	status, ok := Statuses[res.Status]
	if !ok {
		return nil, "", fmt.Errorf("the sandbox returned unknown status %d", res.Status)
	}
	m = &build.Manifest{Status: status}
	switch status {
	case build.StatusExited, build.StatusMissingOutput:
		m.ExitCode = uint32(res.ExitCode)
	case build.StatusSignaled:
		m.Signal = uint32(res.Signal)
	}
	if status.ResourceLimit() {
		return m, "", m.Validate()
	}
	if m.Outputs, note, err = filesWith(ctx, dir, declared, res.Inline); err != nil {
		return nil, "", err
	}
	if note != "" && m.Status == build.StatusExited && m.ExitCode == 0 {
		m.Status = build.StatusMissingOutput
	}
	return m, note, m.Validate()
}

// notStored is the note about outputs that are left out.
const notStored = "the outputs cannot be stored: %v"

// Files lists everything in dir below the declared outputs, as a manifest does. If a tree cannot store it, Files lists
// nothing, and note says why. The error is about reading dir.
func Files(ctx context.Context, dir string, declared []string) (files []build.Output, note string, err error) {
	return filesWith(ctx, dir, declared, nil)
}

// filesWith is like Files, but also lists the outputs that were returned in memory.
func filesWith(ctx context.Context, dir string, declared []string, inline []sandbox.InlineFile) (files []build.Output, note string, err error) {
	entries, err := listOutputs(ctx, dir, declared, inline)
	if err != nil {
		return nil, "", fmt.Errorf("reading the outputs: %w", err)
	}
	m := &build.Manifest{Status: build.StatusExited}
	if err := addOutputs(m, entries); err != nil {
		return nil, fmt.Sprintf(notStored, err), nil
	}
	return m.Outputs, "", nil
}

// addOutputs adds entries to m's outputs. It fails if they exceed the limits of a tree or of a manifest.
func addOutputs(m *build.Manifest, entries []tree.Entry) error {
	if err := tree.CheckCollected(entries, tree.Limits{Entries: build.MaxOutputs}); err != nil {
		return err
	}
	for _, e := range entries {
		m.Outputs = append(m.Outputs, outputOf(e))
	}
	if n := len(m.Bytes()); n > build.MaxManifestBytes {
		return fmt.Errorf("the list of outputs has %d bytes, at most %d are allowed", n, build.MaxManifestBytes)
	}
	return nil
}

func outputOf(e tree.Entry) build.Output {
	o := build.Output{Path: e.Path, Executable: e.Executable, Target: e.Target}
	switch e.Type {
	case tree.File:
		o.Type, o.Digest, o.Size = build.OutputFile, e.Digest.Sum(), uint64(e.Digest.Size)
	case tree.Dir:
		o.Type = build.OutputDir
	case tree.Symlink:
		o.Type = build.OutputSymlink
	}
	return o
}

// listOutputs lists the declared outputs in dir, which only the sandbox has written to.
// Directories that only lead to an output are not listed.
func listOutputs(ctx context.Context, dir string, declared []string, inline []sandbox.InlineFile) ([]tree.Entry, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	l := &lister{ctx: ctx, found: make(map[string]tree.Entry)}
	for _, f := range inline {
		l.found[f.Path] = tree.Entry{Path: f.Path, Type: tree.File, Executable: f.Executable, Digest: cas.OfSum(f.Sum, int64(len(f.Content)))}
	}
	for _, p := range declared {
		if err := l.add(root, p, p); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	entries := make([]tree.Entry, 0, len(l.found))
	for _, e := range l.found {
		entries = append(entries, e)
	}
	slices.SortFunc(entries, func(a, b tree.Entry) int {
		if a.Path < b.Path {
			return -1
		}
		return 1 // paths are unique, as keys of a map
	})
	return entries, nil
}

type lister struct {
	ctx   context.Context
	found map[string]tree.Entry // by path, because one output may contain another
}

// add lists the output p, which is the entry `name` of dir. A lookup from the outputs' root would open every directory
// on the way again.
func (l *lister) add(dir *os.Root, name, p string) error {
	if err := l.ctx.Err(); err != nil {
		return err
	}
	// The limit plus one is enough for the outputs to be refused, and no further file is
	// hashed.
	if _, done := l.found[p]; done || len(l.found) > build.MaxOutputs {
		return nil
	}
	if p == "." { // a manifest has no entry for its root
		return l.below(dir, name, p)
	}
	info, err := dir.Lstat(name)
	if err != nil {
		return err
	}
	e := tree.Entry{Path: p}
	switch {
	case info.Mode().IsRegular():
		e.Type, e.Executable = tree.File, info.Mode()&0o100 != 0
		e.Digest, err = digestOf(dir, name, p, info.Size())
	case info.IsDir():
		e.Type = tree.Dir
	case info.Mode()&fs.ModeSymlink != 0:
		e.Type = tree.Symlink
		e.Target, err = dir.Readlink(name)
	default:
		err = fmt.Errorf("%q has file mode %v, but outputs may only be files, directories and symbolic links", p, info.Mode())
	}
	if err != nil {
		return err
	}
	l.found[p] = e
	if e.Type == tree.Dir {
		return l.below(dir, name, p)
	}
	return nil
}

func (l *lister) below(parent *os.Root, name, p string) error {
	dir, err := parent.OpenRoot(name)
	if err != nil {
		return err
	}
	defer dir.Close()
	d, err := dir.Open(".")
	if err != nil {
		return err
	}
	names, err := d.Readdirnames(-1)
	if err = errors.Join(err, d.Close()); err != nil {
		return err
	}
	for _, n := range names {
		if err := l.add(dir, n, path.Join(p, n)); err != nil {
			return err
		}
	}
	return nil
}

// digest hashes a file whose size is known. It avoids a large buffer, which would cost more than hashing a typical
// small output.
func digestOf(dir *os.Root, name, p string, size int64) (cas.Digest, error) {
	f, err := dir.Open(name)
	if err != nil {
		return cas.Digest{}, err
	}
	defer f.Close()
	h := sha256.New()
	n, err := io.Copy(h, io.LimitReader(f, size)) // Copy fits its buffer to the limit
	if err != nil {
		return cas.Digest{}, fmt.Errorf("reading %q: %w", p, err)
	}
	return cas.OfSum([sha256.Size]byte(h.Sum(nil)), n), nil
}
