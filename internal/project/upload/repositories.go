package upload

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"gavel/cas/tree"
	"gavel/internal/base/gitcheckout"
)

// A git directory holds the stash, reflogs, dropped commits, hooks and credentials. So no upload copies one, unless the
// project tracks its files. The upload gets a directory that package gitcheckout has written instead.

// skipGitDir reports whether p is an untracked git directory, or the file or link .git that leads to one. It records p.
func (s *selection) skipGitDir(p string, isDir bool) bool {
	switch {
	case strings.EqualFold(path.Base(p), gitDirectory):
		s.clones = append(s.clones, path.Dir(p))
	case isDir && isGitDir(filepath.Join(s.dir, p)) && !s.tracked(p):
		s.bare = append(s.bare, p)
	default:
		return false
	}
	return true
}

// openNested returns git's information about a clone at dir that s.checkout does not cover, or nil. Such a clone lies in
// a directory that git ignores, or in an upload that is no checkout.
func (s *selection) openNested(dir string) *gitcheckout.Checkout {
	if dir == "." || s.commit || s.checkout.HasRepository(dir) || !exists(filepath.Join(s.dir, dir), gitDirectory) {
		return nil
	}
	c, _ := gitcheckout.Open(context.Background(), filepath.Join(s.dir, dir)) // writeGitDirs names a clone that git cannot read
	return c
}

// wantsHistory reports whether a "!" line in .gavelignore names the git directory p.
func (s *selection) wantsHistory(p string) bool {
	at, err := s.level(path.Dir(p))
	return err == nil && at.ours.AskedDir(p)
}

// addGitDirs adds a git directory for each repository of the upload. A small one is the same for every clone of a commit.
func (s *selection) addGitDirs(ctx context.Context, entries []tree.Entry, epoch int64) ([]tree.Entry, error) {
	sizes := map[string]int64{}
	for _, e := range entries {
		sizes[e.Path] = e.Digest.Size + int64(len(e.Target))
	}
	// A folder of which git tracks nothing is no part of the repository around it.
	if s.checkout != nil && (s.byGit || slices.ContainsFunc(entries, func(e tree.Entry) bool { return s.tracked(e.Path) })) {
		s.clones = append(s.clones, ".")
	}
	for _, e := range entries {
		if e.Type == tree.Dir && s.checkout.HasRepository(e.Path) {
			s.clones = append(s.clones, e.Path) // a scan with Scope.Only may not have seen its .git
		}
	}
	s.clones = slices.DeleteFunc(s.clones, func(dir string) bool {
		_, placed := sizes[dir]
		at, err := s.level(dir)
		return s.scope.NoCommit || !placed && dir != "." || err != nil || at.ours.Ignored(path.Join(dir, gitDirectory), true)
	})
	written, err := s.writeGitDirs(ctx, epoch, func(p string) (int64, bool) { size, ok := sizes[p]; return size, ok })
	if err != nil || written == "" {
		return entries, err
	}
	files, err := tree.Scan(ctx, written, tree.Options{})
	for _, e := range files {
		if e.Type == tree.File {
			s.replace(e.Path, tree.Instead{File: filepath.Join(written, e.Path)})
			entries = append(entries, tree.Entry{Path: e.Path, Type: tree.File, Digest: e.Digest})
		}
	}
	slices.SortFunc(entries, func(a, b tree.Entry) int { return strings.Compare(a.Path, b.Path) })
	return entries, err
}

// writeGitDirs writes the replacements of s.clones and s.bare into a temporary directory, at their paths in the upload. It
// returns that directory, or "" if there is no repository. size is as in gitcheckout.Upload.
func (s *selection) writeGitDirs(ctx context.Context, epoch int64, size func(p string) (int64, bool)) (to string, err error) {
	if len(s.clones)+len(s.bare) == 0 {
		return "", nil
	}
	if err := s.makeTemporary(); err != nil {
		return "", err
	}
	to = filepath.Join(s.temporary, "git")
	if err := os.Mkdir(to, 0o755); err != nil {
		return "", err
	}
	slices.Sort(s.clones)
	for _, dir := range slices.Compact(s.clones) {
		if err := s.writeClone(ctx, dir, to, epoch, size); err != nil {
			return "", err
		}
	}
	for _, p := range s.bare {
		if !s.wantsHistory(p) {
			s.histories = append(s.histories, p)
			continue
		}
		packDir, err := makePackDir(filepath.Join(to, p))
		if err != nil {
			return "", err
		}
		files, err := gitcheckout.BareFiles(ctx, filepath.Join(s.dir, p), packDir)
		if err := errors.Join(err, writeFiles(filepath.Join(to, p), files)); err != nil {
			return "", err
		}
	}
	return to, nil
}

// writeClone writes the .git of the work tree dir below the directory `to`.
func (s *selection) writeClone(ctx context.Context, dir, to string, epoch int64, size func(p string) (int64, bool)) error {
	at, err := s.level(dir)
	if err != nil {
		return err
	}
	c, top := s.checkout, "."
	if !c.HasRepository(dir) && at.nested != nil {
		c, top = at.nested, at.nestedAt
	}
	own, inside := path.Join(dir, gitDirectory), below(top, path.Join(dir, gitDirectory))
	if !c.HasRepository(path.Dir(inside)) {
		if s.wantsHistory(own) {
			return fmt.Errorf("%s asks for the history in %s, but git cannot read it: `git status` in that directory says why", IgnoreName, own)
		}
		s.unreadGit = append(s.unreadGit, own)
		return nil
	}
	u := gitcheckout.Upload{
		Epoch: epoch, AsCheckedOut: !s.byGit,
		Size:  func(p string) (int64, bool) { return size(path.Join(top, p)) },
		Wants: func(p string) bool { return p == inside },
	}
	if s.wantsHistory(own) {
		if u.PackDir, err = makePackDir(filepath.Join(to, own)); err != nil {
			return err
		}
	}
	files, err := c.GitFiles(ctx, u)
	return errors.Join(err, writeFiles(filepath.Join(to, top), files))
}

func makePackDir(gitDir string) (string, error) {
	dir := filepath.Join(gitDir, "objects", "pack")
	return dir, os.MkdirAll(dir, 0o755)
}

func writeFiles(dir string, files map[string][]byte) error {
	for p, content := range files {
		name := filepath.Join(dir, p)
		err := os.WriteFile(name, content, 0o644)
		if errors.Is(err, fs.ErrNotExist) {
			if err = os.MkdirAll(filepath.Dir(name), 0o755); err == nil {
				err = os.WriteFile(name, content, 0o644)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}
