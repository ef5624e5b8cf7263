package source

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"gavel/internal/base/checkout"
)

// Commit lists the files of a commit, as stored in Git's objects. The content of the work tree is ignored.
type Commit struct {
	ID string // in hex
	// Dir is the directory that was given, relative to the top of the repository. It is empty or ends in a slash.
	Dir string
	// Files contains all files by path, including the files of submodules that are checked out.
	Files map[string]File
}

// File is a file or a symbolic link of a commit.
type File struct {
	SHA256 [32]byte
	// Written is the SHA-256 of the converted form that Git may write to a work tree: a text with CRLF line endings, or the
	// content that a Git LFS pointer refers to. It is zero if the file has no such form.
	Written [32]byte
	Target  string // of a symbolic link
	// Executable says that the file has the mode 100755.
	Executable bool
}

// Head reads the commit that a clone has checked out. dir is a directory of a checkout, or a bare clone. Errors wrap
// ErrRepository or ErrTree.
func Head(ctx context.Context, dir string) (*Commit, error) { return At(ctx, dir, "HEAD") }

// At reads a commit from a clone, like Head. revision is "HEAD" or the full id of a commit.
func At(ctx context.Context, dir, revision string) (*Commit, error) {
	command, says := checkout.Git(ctx, dir, "rev-parse", revision, "--show-prefix", "--show-cdup"), new(strings.Builder)
	command.Stderr = says
	out, err := command.Output()
	lines := append(strings.Split(string(out), "\n"), "", "")
	if n := len(lines[0]); err != nil || n != 40 && n != 64 {
		return nil, noClone(dir, says.String(), cmp.Or(ctx.Err(), err))
	}
	c := &Commit{ID: lines[0], Dir: lines[1], Files: map[string]File{}}
	top, err := filepath.EvalSymlinks(dir) // or ".." would lead elsewhere
	if err == nil {
		err = (&lister{files: c.Files}).commit(ctx, filepath.Join(top, lines[2]), c.ID, "")
	}
	if err := errors.Join(err, ctx.Err()); err != nil {
		return nil, fmt.Errorf("reading commit %s of %s: %w", c.ID, dir, err)
	}
	return c, nil
}

// cloneError is an error that matches ErrRepository, but has its own message. ErrRepository's message does not fit,
// because the caller asked for no particular commit.
type cloneError string

func (e cloneError) Error() string { return string(e) }
func (cloneError) Unwrap() error   { return ErrRepository }

// noClone returns an error that explains why git found no commit in dir. says is git's standard error output.
func noClone(dir, says string, err error) error {
	const advice = "Give the directory that git clone made"
	if err := checkout.ForeignOwner(dir, says); err != nil {
		return cloneError(err.Error())
	}
	switch info, absent := os.Stat(dir); {
	case absent != nil || !info.IsDir():
		return cloneError(fmt.Sprintf("%s is no clone: there is no such directory. %s", dir, advice))
	case errors.Is(err, exec.ErrNotFound):
		return cloneError(fmt.Sprintf("git is needed to read the clone %s: install it", dir))
	case strings.Contains(says, "not a git repository"):
		return cloneError(fmt.Sprintf("%s is no clone: it lies in no Git repository. %s", dir, advice))
	case strings.Contains(says, "ambiguous argument 'HEAD'"):
		return cloneError(fmt.Sprintf("the clone %s has no commit checked out", dir))
	}
	return cloneError(fmt.Sprintf("git cannot read the clone %s: %q", dir, cmp.Or(strings.TrimSpace(says), fmt.Sprint(err))))
}

// lister gathers the files of a commit and its submodules.
type lister struct {
	files   map[string]File
	entries int
}

// commit adds the files of a commit of the repository at top/prefix, including the files of its checked-out submodules.
func (l *lister) commit(ctx context.Context, top, id, prefix string) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	o, err := openObjects(ctx, filepath.Join(top, filepath.FromSlash(prefix)), len(id)/2)
	if err != nil {
		return err
	}
	defer func() { stop(); _ = o.Close() }() // every answer was checked, so git's exit status does not matter
	raw, err := o.readAll(id, typeCommit, maxCommitBytes)
	if err != nil {
		return err
	}
	tree, err := treeOf(raw, o.idBytes)
	if err != nil {
		return err
	}
	var blobs, modules []entry
	for level := []entry{{id: tree, name: prefix}}; len(level) > 0; {
		var next []entry
		err := o.each(level, func(dir entry) error {
			entries, err := l.directory(o, dir)
			for _, e := range entries {
				e.name = dir.name + e.name
				switch e.kind {
				case kindTree:
					next = append(next, entry{id: e.id, name: e.name + "/"})
				case kindSubmodule:
					modules = append(modules, e)
				default:
					blobs = append(blobs, e)
				}
			}
			return err
		})
		level = next
		if err != nil {
			return err
		}
	}
	if err := l.hash(o, blobs); err != nil {
		return err
	}
	for _, m := range modules {
		if _, err := os.Stat(filepath.Join(top, filepath.FromSlash(m.name), ".git")); err != nil || !filepath.IsLocal(m.name) {
			continue // it is not checked out, so its files explain nothing
		}
		if err := l.commit(ctx, top, m.id, m.name+"/"); err != nil {
			return fmt.Errorf("submodule %q: %w", m.name, err)
		}
	}
	return nil
}

func (l *lister) directory(o *objects, dir entry) ([]entry, error) {
	var raw bytes.Buffer
	if _, err := o.readAnswer(dir.id, typeTree, maxTreeBytes, &raw); err != nil {
		return nil, err
	}
	entries, err := splitTree(raw.Bytes(), o.idBytes)
	if l.entries += len(entries); l.entries > maxEntries || strings.Count(dir.name, "/") > maxDepth {
		return nil, fmt.Errorf("%w: the tree has more than %d entries or %d directory levels", ErrTree, maxEntries, maxDepth)
	}
	return entries, err
}

// hash reads each distinct blob once.
func (l *lister) hash(o *objects, blobs []entry) error {
	done := map[entry]File{}
	var distinct []entry
	for _, e := range blobs {
		key := entry{kind: e.kind, id: e.id}
		if _, listed := done[key]; !listed {
			done[key], distinct = File{}, append(distinct, e)
		}
	}
	c := &content{sum: sha256.New()}
	err := o.each(distinct, func(e entry) error {
		c.sum.Reset()
		c.start = c.start[:0]
		size, err := o.readAnswer(e.id, typeBlob, maxBytes, c)
		f := File{SHA256: [32]byte(c.sum.Sum(nil)), Executable: e.kind == kindExecutable}
		if e.kind == kindSymlink && size <= maxTargetBytes {
			f.Target = string(c.start)
		} else if size <= maxTextBytes {
			f.Written = writtenDigest(c.start)
		}
		done[entry{kind: e.kind, id: e.id}] = f
		return at(e.name, err)
	})
	for _, e := range blobs {
		l.files[e.name] = done[entry{kind: e.kind, id: e.id}]
	}
	return err
}

// each requests all entries from git at once, and then calls visit for each entry. visit must read git's answer. The
// requests are batched because a round trip takes longer than hashing a source file.
func (o *objects) each(entries []entry, visit func(entry) error) error {
	var ids strings.Builder
	for _, e := range entries {
		ids.WriteString(e.id + "\n")
	}
	go func() { _, _ = io.WriteString(o.ask, ids.String()) }() // if this fails, an answer is missing; Close ends it
	for _, e := range entries {
		if err := visit(e); err != nil {
			return err
		}
	}
	return nil
}

// content is a writer that hashes a blob, and stores the blob's first maxTextBytes.
type content struct {
	sum   hash.Hash
	start []byte
}

func (c *content) Write(piece []byte) (int, error) {
	c.start = append(c.start, piece[:min(len(piece), maxTextBytes-len(c.start))]...)
	return c.sum.Write(piece)
}

// writtenDigest computes File.Written for a blob. It returns zero for a blob that contains NUL or CR, because Git does not
// convert the line endings of such a file.
func writtenDigest(blob []byte) (sum [32]byte) {
	if bytes.HasPrefix(blob, []byte("version https://git-lfs.github.com/spec/v1\n")) {
		_, oid, _ := bytes.Cut(blob, []byte("\noid sha256:"))
		if n, _ := hex.Decode(sum[:], oid[:min(len(oid), 2*len(sum))]); n == len(sum) {
			return sum
		}
	}
	if bytes.IndexByte(blob, 0) >= 0 || bytes.IndexByte(blob, '\r') >= 0 || bytes.IndexByte(blob, '\n') < 0 {
		return [32]byte{}
	}
	return sha256.Sum256(bytes.ReplaceAll(blob, []byte("\n"), []byte("\r\n")))
}
