package gitsource

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"gavel/internal/base/gitcheckout"
)

// Commit lists the files of a commit, as stored in Git's objects. The content of the work tree is ignored.
type Commit struct {
	ID string // in hex
	// Dir is the directory that was given, relative to the top of the repository. It is empty or ends in a slash.
	Dir string
	// Files contains all files by path, including the files of submodules that are checked out.
	Files map[string]File
	// Unfetched lists the submodules that are not checked out.
	Unfetched []string
}

// File is a file or a symbolic link of a commit.
type File struct {
	SHA256 [32]byte
	// Written is the SHA-256 of the converted form that Git may write to a work tree: a text with CRLF line endings, or the
	// content that a Git LFS pointer refers to. It is zero if the file has no such form.
	Written   [32]byte
	Target    string // of a symbolic link
	SizeBytes int64
	// Executable says that the file has the mode 100755.
	Executable bool
}

// Head reads the commit that a clone has checked out. dir is a directory of a checkout, or a bare clone. Errors wrap
// ErrRepository or ErrTree.
func Head(ctx context.Context, dir string) (*Commit, error) { return At(ctx, dir, "HEAD") }

// At reads a commit from a clone, like Head. revision is "HEAD" or the full id of a commit.
func At(ctx context.Context, dir, revision string) (*Commit, error) {
	command, says := gitcheckout.Git(ctx, dir, "rev-parse", revision, "--show-prefix", "--show-cdup"), new(strings.Builder)
	command.Stderr = says
	out, err := command.Output()
	lines := append(strings.Split(string(out), "\n"), "", "")
	if n := len(lines[0]); err != nil || n != 40 && n != 64 {
		return nil, noClone(dir, says.String(), cmp.Or(ctx.Err(), err))
	}
	c := &Commit{ID: lines[0], Dir: lines[1], Files: map[string]File{}}
	top, err := filepath.EvalSymlinks(dir) // or ".." would lead elsewhere
	if err == nil {
		err = c.add(ctx, filepath.Join(top, lines[2]), c.ID, "")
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
	if err := gitcheckout.ForeignOwner(dir, says); err != nil {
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

// add adds the files of a commit of the repository at top/prefix, including the files of its checked-out submodules.
func (c *Commit) add(ctx context.Context, top, id, prefix string) error {
	r, err := openRepository(ctx, filepath.Join(top, filepath.FromSlash(prefix)), id)
	if err != nil {
		return err
	}
	defer r.Close()
	listing, err := r.List(prefix)
	if err != nil {
		return err
	}
	if len(c.Files)+len(listing.Files) > maxEntries {
		return errTooManyEntries
	}
	for _, f := range listing.Files {
		c.Files[f.Name] = f.File
	}
	for _, m := range listing.Submodules {
		if _, err := os.Stat(filepath.Join(top, filepath.FromSlash(m.Name), ".git")); err != nil || !filepath.IsLocal(m.Name) {
			c.Unfetched = append(c.Unfetched, m.Name)
			continue // its files explain nothing
		}
		if err := c.add(ctx, top, m.ID, m.Name+"/"); err != nil {
			return fmt.Errorf("submodule %q: %w", m.Name, err)
		}
	}
	return nil
}
