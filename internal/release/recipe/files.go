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
	"slices"
	"strings"

	"gavel/api/action"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/cas/tree/ignore"
	"gavel/internal/base/gitcheckout"
	"gavel/internal/base/lazyregexp"
	"gavel/internal/project/upload"
	"gavel/verify/gitsource"
)

// These are the file modes in git's tree objects.
const (
	modeFile       = 0o100644
	modeExecutable = 0o100755
	modeLink       = 0o120000
	modeDirectory  = 0o40000
	modeSubmodule  = 0o160000
)

const (
	// maxIgnoreBytes limits the size of a .gavelignore file. gavel submit has the same limit.
	maxIgnoreBytes = 1 << 20
	// maxPointerBytes is the maximum size of a Git LFS pointer file.
	maxPointerBytes = 1024
)

var lfsPointer = lazyregexp.New(`^version https://git-lfs\.github\.com/spec/v1\noid sha256:([0-9a-f]{64})\nsize (\d{1,18})\n$`)

func regular(e gitsource.Entry) bool { return e.Mode == modeFile || e.Mode == modeExecutable }

type opener = func() (io.ReadCloser, error)

func inMemory(content []byte) opener {
	return func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(content)), nil }
}

func onDisk(name string) opener { return func() (io.ReadCloser, error) { return os.Open(name) } }

// directory holds the build inputs that come from one directory of a commit.
type directory struct {
	commit *Commit
	// dir is the path of a temporary copy of the files, from which lock files and scripts are read. The inputs' names, modes
	// and links come from git's objects, never from this copy, because a file system may not support all of them.
	dir     string
	root    *os.Root // a handle on dir, open while the copy is written
	entries []tree.Entry
	open    map[cas.Digest]opener
	leftOut []string     // paths that a .gavelignore excludes (without their children), and links that point outside the tree
	links   []tree.Entry // the links among leftOut that point outside the tree
	lfs     []tree.Entry // the files that are stored in Git LFS
	guessed error        // the first .gavelignore that only ignore.ParseStored can read

	seen  int64 // the number of git tree entries read so far, including excluded ones
	bytes int64
}

func (c *Commit) filesOf(ctx context.Context, dir string) (f *directory, err error) {
	if f = c.trees[dir]; f != nil {
		return f, nil
	}
	f = &directory{commit: c, open: map[cas.Digest]opener{}}
	if f.dir, err = os.MkdirTemp(c.temp, ""); err != nil {
		return nil, err
	}
	if f.root, err = os.OpenRoot(f.dir); err != nil {
		return nil, err
	}
	defer f.root.Close()
	if err := f.addRepository(ctx, &walk{clone: c.clone, git: gitcheckout.Committed{ID: c.ID, Tag: c.Tag}}, dir, nil); err != nil {
		return nil, fmt.Errorf("reading the directory %q of %s: %w", dir, c.Tag, err)
	}
	slices.SortFunc(f.entries, byPath)
	c.trees[dir] = f
	return f, nil
}

func byPath(a, b tree.Entry) int { return strings.Compare(a.Path, b.Path) }

// walk holds the state for reading one repository or submodule.
type walk struct {
	*gitsource.Repository
	clone string // the directory on disk, in this repository's work tree, that corresponds to w.dir
	at    string // the repository's path in the input tree: empty, or ending in a slash
	git   gitcheckout.Committed

	dir        string                    // the directory of the commit whose files become inputs
	blobs      map[string]copied         // the input files' copies on disk, by git blob id
	attributes map[string]*attributeFile // the cache of w.attributesIn, by directory
}

type copied struct {
	name      string
	sizeBytes int64
}

// addRepository adds a directory of a commit to the inputs, together with a minimal .git directory.
func (f *directory) addRepository(ctx context.Context, w *walk, dir string, rules *ignore.Rules) (err error) {
	if w.Repository, err = gitsource.OpenRepository(ctx, w.clone, w.git.ID); err != nil {
		return err
	}
	defer w.Close()
	e, rest, err := descend(w.Repository, dir)
	w.clone = filepath.Join(w.clone, filepath.FromSlash(strings.TrimSuffix(dir, rest)))
	switch {
	case err != nil:
		return err
	case e.Mode == modeSubmodule:
		return f.addSubmodule(ctx, &walk{clone: w.clone, git: gitcheckout.Committed{ID: e.ID}}, rest, rules)
	case e.Mode != modeDirectory || rest != "":
		return errors.New("the commit has no such directory")
	}
	w.git.Commit, w.git.Root, w.git.Own, w.git.Epoch = string(w.Commit), w.Tree, e.ID, action.LaterInputEpoch
	w.dir, w.blobs, w.attributes, w.git.Archives = dir, map[string]copied{}, map[string]*attributeFile{}, f.commit.Version >= 2
	if rules, err = f.addDirectory(ctx, w, e.ID, "", rules, false); err != nil || rules.Ignored(w.at+".git", true) {
		return err
	}
	return f.addGit(w)
}

// addGit adds a minimal .git directory to the build's inputs.
//
// From version 2 of the release recipe on, .git also holds a git blob for each input file, so that `git archive` works.
// Each blob is a file of its own (a loose object), and not part of a pack. So the farm already has most of these files
// from the previous release.
func (f *directory) addGit(w *walk) error {
	all := map[string]opener{}
	for name, content := range w.git.GitFiles() {
		all[name] = inMemory(content)
	}
	for id, blob := range w.blobs {
		all[gitcheckout.ObjectPath(id)] = blob.asObject
	}
	for name, open := range all {
		d, err := digestOf(open)
		if err != nil {
			return err
		}
		f.entries, f.open[d] = append(f.entries, tree.Entry{Path: w.at + name, Type: tree.File, Digest: d}), open
	}
	return nil
}

// asObject opens the copied file, encoded as a loose git object.
func (b copied) asObject() (io.ReadCloser, error) {
	in, err := os.Open(b.name)
	if err != nil {
		return nil, err
	}
	r, w := io.Pipe()
	go func() { w.CloseWithError(errors.Join(gitcheckout.WriteLoose(w, "blob", b.sizeBytes, in), in.Close())) }()
	return r, nil
}

func digestOf(open opener) (cas.Digest, error) {
	in, err := open()
	if err != nil {
		return cas.Digest{}, err
	}
	defer in.Close()
	sum := sha256.New()
	size, err := io.Copy(sum, in)
	return cas.OfSum([32]byte(sum.Sum(nil)), size), err
}

func (f *directory) addSubmodule(ctx context.Context, w *walk, dir string, rules *ignore.Rules) error {
	if _, err := os.Stat(filepath.Join(w.clone, ".git")); err != nil {
		return fmt.Errorf("the submodule %q is not checked out: run `%s`", w.clone, gitcheckout.FetchSubmodules)
	}
	return f.addRepository(ctx, w, dir, rules)
}

// addDirectory adds a git tree to the inputs, and returns the ignore rules that apply in the tree. If leftOut is true, the
// tree's files do not become inputs, and only the minimal .git directory lists them.
func (f *directory) addDirectory(ctx context.Context, w *walk, id, prefix string, rules *ignore.Rules, leftOut bool) (*ignore.Rules, error) {
	raw, list, err := w.Directory(id)
	if err != nil {
		return nil, err
	}
	if f.seen += int64(len(list)); f.seen > tree.DefaultLimits.Entries || strings.Count(w.at+prefix, "/") > tree.MaxDepth {
		return nil, fmt.Errorf("the tree has more than %d entries or %d levels", tree.DefaultLimits.Entries, tree.MaxDepth)
	}
	w.git.Trees = append(w.git.Trees, string(raw))
	if at := slices.IndexFunc(list, func(e gitsource.Entry) bool { return e.Name == upload.IgnoreName && regular(e) }); at >= 0 && !leftOut {
		var content bytes.Buffer
		_, err := w.Blob(list[at].ID, maxIgnoreBytes, &content)
		patterns, unreadable := ignore.ParseStored(content.Bytes())
		if err = errors.Join(err, unreadable); err != nil {
			return nil, fmt.Errorf("%q: %w", w.at+prefix+upload.IgnoreName, err)
		}
		if _, _, err := ignore.ParseMeant(content.Bytes()); err != nil && f.guessed == nil {
			f.guessed = fmt.Errorf("%q: %w", w.at+prefix+upload.IgnoreName, err)
		}
		rules = rules.Below(path.Clean(w.at+prefix), patterns)
	}
	for _, e := range list {
		e.Name = prefix + e.Name
		if err := f.add(ctx, w, e, rules, leftOut); err != nil {
			return nil, err
		}
	}
	return rules, nil
}

// add adds one entry of a git tree to the inputs. e.Name must be the entry's whole path below w.dir.
func (f *directory) add(ctx context.Context, w *walk, e gitsource.Entry, rules *ignore.Rules, leftOut bool) (err error) {
	p, isDir := w.at+e.Name, e.Mode == modeDirectory || e.Mode == modeSubmodule
	if !leftOut && rules.Ignored(p, isDir) {
		leftOut, f.leftOut = true, append(f.leftOut, p)
	}
	if isDir && !leftOut {
		f.entries = append(f.entries, tree.Entry{Path: p, Type: tree.Dir})
		_ = f.root.Mkdir(p, 0o700) // if Mkdir fails, f.create puts the directory's files elsewhere
	}
	t := gitcheckout.Tracked{Path: e.Name, ID: e.ID, Mode: e.Mode, Unchanged: leftOut, Absent: leftOut}
	switch {
	case e.Mode == modeDirectory:
		_, err := f.addDirectory(ctx, w, e.ID, e.Name+"/", rules, leftOut)
		return err
	case leftOut:
	case e.Mode == modeSubmodule:
		err = f.addSubmodule(ctx, &walk{clone: filepath.Join(w.clone, filepath.FromSlash(e.Name)), at: p + "/", git: gitcheckout.Committed{ID: e.ID}}, ".", rules)
	case e.Mode == modeLink:
		err = f.addLink(w, &t)
	default:
		err = f.addFile(ctx, w, &t)
	}
	w.git.Index = append(w.git.Index, t)
	if err != nil {
		return fmt.Errorf("%q: %w", p, err)
	}
	return nil
}

func (f *directory) addLink(w *walk, t *gitcheckout.Tracked) error {
	var target strings.Builder
	size, err := w.Blob(t.ID, tree.MaxTargetBytes, &target)
	if p := w.at + t.Path; tree.CheckLink(p, target.String()) != nil {
		t.Unchanged, t.Absent, f.leftOut = true, true, append(f.leftOut, p)
		f.links = append(f.links, tree.Entry{Path: p, Type: tree.Symlink, Target: target.String()})
	} else {
		t.Target, t.SizeBytes = target.String(), size
		f.entries = append(f.entries, tree.Entry{Path: p, Type: tree.Symlink, Target: t.Target})
		_ = f.root.Symlink(t.Target, p) // ignore an error: it affects only the copy on disk, not the inputs
	}
	return err
}

func (f *directory) addFile(ctx context.Context, w *walk, t *gitcheckout.Tracked) error {
	out, err := f.create(w.at + t.Path)
	if err != nil {
		return err
	}
	sum := sha256.New()
	size, err := w.Blob(t.ID, tree.DefaultLimits.Bytes-f.bytes, io.MultiWriter(out, sum))
	head := make([]byte, maxPointerBytes)
	n, _ := out.ReadAt(head, 0) // ignore io.EOF, because most files are shorter than head
	if err = errors.Join(err, out.Close()); err != nil {
		return err
	}
	if w.git.Archives {
		w.blobs[t.ID] = copied{out.Name(), size}
	}
	d, open := cas.OfSum([32]byte(sum.Sum(nil)), size), onDisk(out.Name())
	pointer := lfsPointer.FindSubmatch(head[:n])
	if t.Unchanged = pointer != nil; t.Unchanged && f.commit.Version >= 2 { // recipe 1 treats every pointer file as Git LFS, whatever .gitattributes says
		if t.Unchanged, err = w.hasLFSFilter(path.Join(w.dir, t.Path)); err != nil {
			return err
		}
	}
	if t.Unchanged {
		if d, err = cas.ParseDigest(string(pointer[1]) + "/" + string(pointer[2])); err != nil {
			return err
		}
		open, f.lfs = f.commit.inLFS(ctx, w.clone, t.Path, d), append(f.lfs, tree.Entry{Path: w.at + t.Path, Digest: d})
	}
	f.bytes, t.SizeBytes = f.bytes+size, d.Size
	if !t.Unchanged || f.open[d] == nil {
		f.open[d] = open
	}
	f.entries = append(f.entries, tree.Entry{Path: w.at + t.Path, Type: tree.File, Digest: d, Executable: t.Mode == modeExecutable})
	return nil
}

// create creates the local copy of a file. If the file system rejects the name, or treats it as equal to an existing name,
// the copy gets a temporary name outside f.dir.
func (f *directory) create(p string) (*os.File, error) {
	if out, err := f.root.OpenFile(p, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600); err == nil {
		return out, nil
	}
	return os.CreateTemp(filepath.Dir(f.dir), "")
}
