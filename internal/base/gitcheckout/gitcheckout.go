// Package gitcheckout is the only package that starts git: it asks which files belong to a directory, and
// writes the small .git that a build gets in place of the clone's own. It changes nothing in a user's
// clone, fetches nothing into it, and runs no program that the clone names. Its answers depend on the
// commit, its tags and the user's changes, and not on how the clone was made.
//
// Sources: gitsecurityboundary(7), gitformat-index(5), gitrepository-layout(5), git-replace(1), and racy-git in Git's
// technical documentation.
package gitcheckout

import (
	"context"
	"errors"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"
)

// Checkout is a directory in a work tree, with the submodules and other repositories below it.
// Paths are relative to the directory, with slashes.
type Checkout struct {
	Commit string // HEAD; empty before the first commit
	// Modeless says that the file system lacks executable bits or symbolic links.
	Modeless bool
	// Empty lists the submodules that are not checked out.
	Empty []string
	// Unread is the reason why git cannot read a repository below the directory. No file of that repository then counts as
	// ignored.
	Unread error

	files        map[string]File // by key; also the directories above them
	folds        bool            // the file system may spell a name differently from git
	repositories []*repository
}

// File is a path that git tracks, or does not ignore.
type File struct {
	Tracked bool   // git tracks the file, or a file in the directory
	ID      string // of a tracked file's blob in the index
	// CRLF says that the user's settings, and not the project's, gave the file CRLF in place of LF.
	CRLF bool
}

// indexed is an entry of git's index.
type indexed struct {
	path, id string
	mode     uint32
	sparse   bool // a sparse checkout leaves it out
}

const (
	modeLink      = 0o120000
	modeSubmodule = 0o160000
)

// FetchSubmodules is the command that checks all submodules out.
const FetchSubmodules = "git submodule update --init --recursive"

// Open reads the checkout that dir lies in. It returns nil if there is none, or if git ignores all of dir.
func Open(ctx context.Context, dir string) (*Checkout, error) {
	if !InWorkTree(dir) {
		return nil, nil
	}
	c := &Checkout{files: map[string]File{}}
	if err := c.add(ctx, &repository{dir: dir}); err != nil {
		return nil, err
	}
	top := c.repositories[0]
	if len(c.files) == 0 && top.prefix != "" {
		return nil, nil
	}
	c.Commit = top.commit
	return c, nil
}

// InWorkTree reports whether dir or a directory above it has a .git.
func InWorkTree(dir string) bool { return workTree(dir) != "" }

// Top returns the top directory of the work tree that dir lies in, or "".
func Top(dir string) string { return workTree(dir) }

// workTree returns the real path of the nearest directory with a .git, or "".
func workTree(dir string) string {
	dir, err := filepath.Abs(dir)
	if err == nil {
		dir, err = filepath.EvalSymlinks(dir)
	}
	for ; err == nil && !hasGit(dir); dir = filepath.Dir(dir) {
		if dir == filepath.Dir(dir) {
			return ""
		}
	}
	if err != nil {
		return ""
	}
	return dir
}

func hasGit(dir string) bool {
	_, err := os.Lstat(filepath.Join(dir, ".git"))
	return err == nil
}

// Lookup returns a file or directory that git tracks or does not ignore. A nil Checkout has none.
func (c *Checkout) Lookup(p string) (f File, ok bool) {
	if c != nil {
		f, ok = c.files[c.key(p)]
	}
	return f, ok
}

// HasRepository reports whether git has read a repository at dir: that of the top, ".", or one below it. A nil Checkout
// has none.
func (c *Checkout) HasRepository(dir string) bool {
	return c != nil && slices.ContainsFunc(c.repositories, func(r *repository) bool { return path.Clean(r.at) == dir })
}

func (c *Checkout) key(p string) string {
	if c.folds {
		return strings.ToLower(norm.NFC.String(p))
	}
	return p
}

func (c *Checkout) put(p string, f File) {
	c.files[c.key(p)] = f
	for p = path.Dir(p); p != "."; p = path.Dir(p) {
		if dir, known := c.Lookup(p); known && (dir.Tracked || !f.Tracked) {
			return
		}
		c.files[c.key(p)] = File{Tracked: f.Tracked}
	}
}

// add lists the files of a repository, and of those below it.
func (c *Checkout) add(ctx context.Context, r *repository) error {
	if err := r.open(ctx); err != nil {
		return err
	}
	c.repositories = append(c.repositories, r)
	if r.at == "" {
		c.folds = r.setting("core.ignorecase", false) || r.setting("core.precomposeunicode", false)
	}
	c.Modeless = c.Modeless || !r.setting("core.filemode", true) || !r.setting("core.symlinks", true)
	crlf, err := r.crlfFiles(ctx)
	if err != nil {
		return err
	}
	others, err := r.list(ctx, "ls-files", "-z", "--others", "--exclude-standard")
	if err != nil {
		return err
	}
	var below []string
	for _, e := range r.index {
		c.put(r.at+e.path, File{Tracked: true, ID: e.id, CRLF: crlf[e.path]})
		if e.mode == modeSubmodule && !e.sparse {
			below = append(below, e.path)
		}
	}
	for _, p := range others {
		p, nested := strings.CutSuffix(p, "/") // git does not look into another repository
		c.put(r.at+p, File{})
		if nested {
			below = append(below, p)
		}
	}
	for _, p := range below {
		dir := filepath.Join(r.dir, filepath.FromSlash(p))
		if isRepository(dir) {
			err := c.add(ctx, &repository{dir: dir, at: r.at + p + "/"})
			if err == nil {
				continue
			}
			c.Unread = err
		}
		if err := c.addPlain(dir, r.at+p); err != nil {
			return err
		}
	}
	return nil
}

// addPlain lists a submodule that has no repository. It is empty, unless somebody copied its files there.
func (c *Checkout) addPlain(dir, at string) error {
	before := len(c.files)
	err := filepath.WalkDir(dir, func(local string, _ os.DirEntry, err error) error {
		if err == nil && local != dir {
			c.put(at+filepath.ToSlash(strings.TrimPrefix(local, dir)), File{})
		}
		return err
	})
	if len(c.files) == before {
		c.Empty = append(c.Empty, at)
	}
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return err
}

// Time returns the committer's time of a commit, in seconds since 1970.
func (c *Checkout) Time(ctx context.Context, commit string) (string, error) {
	out, err := c.repositories[0].git(ctx, "", "rev-list", "--no-walk", "--timestamp", commit)
	seconds, _, _ := strings.Cut(out, " ")
	return seconds, err
}

// Describe returns the output of git describe --tags --always for a commit. It abbreviates ids to 7 digits where
// possible, because git's default length depends on how many objects a clone has.
func (c *Checkout) Describe(ctx context.Context, commit string) (string, error) {
	out, err := c.repositories[0].git(ctx, "", "describe", "--tags", "--always", "--abbrev=7", commit)
	return strings.TrimSpace(out), err
}
