package recipe

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"gavel/api/action"
	"gavel/api/client/upload"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/cas/tree/ignore"
	"gavel/internal/base/checkout"
	"gavel/verify/source"
	"gavel/verify/typed"
)

// The modes of git.
const (
	modeFile       = 0o100644
	modeExecutable = 0o100755
	modeLink       = 0o120000
	modeDirectory  = 0o40000
	modeSubmodule  = 0o160000
)

const (
	// maxIgnoreBytes limits a .gavelignore, as gavel submit does.
	maxIgnoreBytes = 1 << 20
	// maxPointerBytes is the limit of Git LFS for a pointer.
	maxPointerBytes = 1024
)

var lfsPointer = regexp.MustCompile(`^version https://git-lfs\.github\.com/spec/v1\noid sha256:([0-9a-f]{64})\nsize (\d{1,18})\n$`)

func regular(e source.Entry) bool { return e.Mode == modeFile || e.Mode == modeExecutable }

type opener = func() (io.ReadCloser, error)

func inMemory(content []byte) opener {
	return func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(content)), nil }
}

func onDisk(name string) opener { return func() (io.ReadCloser, error) { return os.Open(name) } }

// directory is one directory of a commit, as a build gets it.
type directory struct {
	// dir has a copy, from which lock files and scripts are read. Names, modes and links come only from git's objects,
	// because a file system may lack some of them.
	dir     string
	root    *os.Root // of dir, while it is written
	entries []tree.Entry
	open    map[cas.Digest]opener
	leftOut []string // the topmost paths that a .gavelignore names, and links that lead out

	seen  int64 // entries, also those that are left out
	bytes int64
}

// filesOf reads a directory of the commit.
func (c *Commit) filesOf(ctx context.Context, dir string) (f *directory, err error) {
	if f = c.trees[dir]; f != nil {
		return f, nil
	}
	f = &directory{open: map[cas.Digest]opener{}}
	if f.dir, err = os.MkdirTemp(c.temp, ""); err != nil {
		return nil, err
	}
	if f.root, err = os.OpenRoot(f.dir); err != nil {
		return nil, err
	}
	defer f.root.Close()
	if err := f.addRepository(ctx, &walk{clone: c.clone, git: checkout.Committed{ID: c.ID, Tag: c.Tag}}, dir, nil); err != nil {
		return nil, fmt.Errorf("reading the directory %q of %s: %w", dir, c.Tag, err)
	}
	slices.SortFunc(f.entries, byPath)
	c.trees[dir] = f
	return f, nil
}

func byPath(a, b tree.Entry) int { return strings.Compare(a.Path, b.Path) }

// walk is one repository while it is read.
type walk struct {
	*source.Repository
	clone string // the directory of the work tree that the build gets
	at    string // its path in the build: empty, or with a slash at its end
	git   checkout.Committed
}

// addRepository adds a directory of a commit, with its small .git.
func (f *directory) addRepository(ctx context.Context, w *walk, dir string, rules *ignore.Rules) (err error) {
	if w.Repository, err = source.OpenRepository(ctx, w.clone, w.git.ID); err != nil {
		return err
	}
	defer w.Close()
	e, rest, err := descend(w.Repository, dir)
	switch w.clone = filepath.Join(w.clone, filepath.FromSlash(strings.TrimSuffix(dir, rest))); {
	case err != nil:
		return err
	case e.Mode == modeSubmodule:
		return f.addSubmodule(ctx, &walk{clone: w.clone, git: checkout.Committed{ID: e.ID}}, rest, rules)
	case e.Mode != modeDirectory || rest != "":
		return errors.New("the commit has no such directory")
	}
	w.git.Commit, w.git.Root, w.git.Own, w.git.Epoch = string(w.Commit), w.Tree, e.ID, action.LaterInputEpoch
	if rules, err = f.addDirectory(ctx, w, e.ID, "", rules, false); err != nil || rules.Ignored(w.at+".git", true) {
		return err
	}
	for name, content := range w.git.GitFiles() {
		d := cas.Of(content)
		f.entries, f.open[d] = append(f.entries, tree.Entry{Path: w.at + name, Type: tree.File, Digest: d}), inMemory(content)
	}
	return nil
}

func (f *directory) addSubmodule(ctx context.Context, w *walk, dir string, rules *ignore.Rules) error {
	if _, err := os.Stat(filepath.Join(w.clone, ".git")); err != nil {
		return fmt.Errorf("the submodule %q is not checked out: run `%s`", w.clone, checkout.FetchSubmodules)
	}
	return f.addRepository(ctx, w, dir, rules)
}

// addDirectory adds a tree, and returns the rules that count in it. Of a tree that is left out only the small .git
// learns.
func (f *directory) addDirectory(ctx context.Context, w *walk, id, prefix string, rules *ignore.Rules, leftOut bool) (*ignore.Rules, error) {
	raw, list, err := w.Directory(id)
	if err != nil {
		return nil, err
	}
	if f.seen += int64(len(list)); f.seen > tree.DefaultLimits.Entries || strings.Count(w.at+prefix, "/") > tree.MaxDepth {
		return nil, fmt.Errorf("it has more than %d entries or %d levels", tree.DefaultLimits.Entries, tree.MaxDepth)
	}
	w.git.Trees = append(w.git.Trees, string(raw))
	if at := slices.IndexFunc(list, func(e source.Entry) bool { return e.Name == upload.IgnoreName && regular(e) }); at >= 0 && !leftOut {
		var content bytes.Buffer
		_, err := w.Blob(list[at].ID, maxIgnoreBytes, &content)
		text, unreadable := typed.Text(content.Bytes())
		if err = errors.Join(err, unreadable); err != nil {
			return nil, fmt.Errorf("%q: %w", w.at+prefix+upload.IgnoreName, err)
		}
		rules = rules.Below(path.Clean(w.at+prefix), ignore.ParseMeant(text))
	}
	for _, e := range list {
		e.Name = prefix + e.Name
		if err := f.add(ctx, w, e, rules, leftOut); err != nil {
			return nil, err
		}
	}
	return rules, nil
}

// add adds an entry, whose name is its path in the repository.
func (f *directory) add(ctx context.Context, w *walk, e source.Entry, rules *ignore.Rules, leftOut bool) (err error) {
	p, isDir := w.at+e.Name, e.Mode == modeDirectory || e.Mode == modeSubmodule
	if !leftOut && rules.Ignored(p, isDir) {
		leftOut, f.leftOut = true, append(f.leftOut, p)
	}
	if isDir && !leftOut {
		f.entries = append(f.entries, tree.Entry{Path: p, Type: tree.Dir})
		_ = f.root.Mkdir(p, 0o700) // see create
	}
	t := checkout.Tracked{Path: e.Name, ID: e.ID, Mode: e.Mode, Unchanged: leftOut}
	switch {
	case e.Mode == modeDirectory:
		_, err := f.addDirectory(ctx, w, e.ID, e.Name+"/", rules, leftOut)
		return err
	case leftOut:
	case e.Mode == modeSubmodule:
		err = f.addSubmodule(ctx, &walk{clone: filepath.Join(w.clone, filepath.FromSlash(e.Name)), at: p + "/", git: checkout.Committed{ID: e.ID}}, ".", rules)
	case e.Mode == modeLink:
		err = f.addLink(w, &t)
	default:
		err = f.addFile(ctx, w, &t)
	}
	if w.git.Index = append(w.git.Index, t); err != nil {
		return fmt.Errorf("%q: %w", p, err)
	}
	return nil
}

func (f *directory) addLink(w *walk, t *checkout.Tracked) error {
	var target strings.Builder
	size, err := w.Blob(t.ID, tree.MaxTargetBytes, &target)
	if p := w.at + t.Path; tree.CheckLink(p, target.String()) != nil {
		t.Unchanged, f.leftOut = true, append(f.leftOut, p)
	} else {
		t.Target, t.SizeBytes = target.String(), size
		f.entries = append(f.entries, tree.Entry{Path: p, Type: tree.Symlink, Target: t.Target})
		_ = f.root.Symlink(t.Target, p) // see create
	}
	return err
}

func (f *directory) addFile(ctx context.Context, w *walk, t *checkout.Tracked) error {
	out, err := f.create(w.at + t.Path)
	if err != nil {
		return err
	}
	sum := sha256.New()
	size, err := w.Blob(t.ID, tree.DefaultLimits.Bytes-f.bytes, io.MultiWriter(out, sum))
	head := make([]byte, maxPointerBytes)
	n, _ := out.ReadAt(head, 0) // most files are shorter
	if err = errors.Join(err, out.Close()); err != nil {
		return err
	}
	d, open := cas.OfSum([32]byte(sum.Sum(nil)), size), onDisk(out.Name())
	if pointer := lfsPointer.FindSubmatch(head[:n]); pointer != nil {
		if d, err = cas.ParseDigest(string(pointer[1]) + "/" + string(pointer[2])); err != nil {
			return err
		}
		t.Unchanged, open = true, inLFS(ctx, w.clone, t.Path, d)
	}
	if f.bytes, t.SizeBytes = f.bytes+size, d.Size; !t.Unchanged || f.open[d] == nil {
		f.open[d] = open
	}
	f.entries = append(f.entries, tree.Entry{Path: w.at + t.Path, Type: tree.File, Digest: d, Executable: t.Mode == modeExecutable})
	return nil
}

// create makes the copy of a file. If this machine cannot have the name, or takes it for another one, the copy lies
// outside of dir.
func (f *directory) create(p string) (*os.File, error) {
	if out, err := f.root.OpenFile(p, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600); err == nil {
		return out, nil
	}
	return os.CreateTemp(filepath.Dir(f.dir), "")
}

// inLFS opens the content that a pointer names. Only a build needs it. Whoever reads it checks its digest, so it may
// come from the work tree.
func inLFS(ctx context.Context, clone, p string, d cas.Digest) opener {
	return func() (io.ReadCloser, error) {
		stored, err := checkout.LFSPath(ctx, clone, d.Hash)
		if err != nil {
			return nil, err
		}
		for _, name := range []string{stored, filepath.Join(clone, filepath.FromSlash(p))} {
			if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() && info.Size() == d.Size {
				return os.Open(name)
			}
		}
		return nil, fmt.Errorf("%q is a pointer of Git LFS, and the clone lacks its content: run `git lfs fetch`, or name the file in %s", p, upload.IgnoreName)
	}
}
