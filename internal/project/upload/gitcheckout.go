package upload

import (
	"bytes"
	"cmp"
	"context"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"gavel/api/refusal"
	"gavel/cas/tree"
	"gavel/internal/base/gitcheckout"
	"gavel/internal/farmdir"
	"gavel/internal/proof/lineage"
	"gavel/verify/attest"
)

// lfsPointer is the first line of a Git LFS pointer file. Such a file has at most maxPointerBytes bytes.
const (
	lfsPointer      = "version https://git-lfs.github.com/spec/v1"
	maxPointerBytes = 1024
)

func isPointer(head []byte) bool {
	return len(head) <= maxPointerBytes && bytes.HasPrefix(head, []byte(lfsPointer)) && bytes.Contains(head, []byte("\noid sha256:"))
}

// openCheckout returns git's information about the directory, or nil if it is not a checkout. An error from git is
// returned only if o.Git is set or the action has a source. Otherwise the directory is treated as no checkout, so
// its .git and all known secrets stay at home.
func (o *Inputs) openCheckout(ctx context.Context) (*gitcheckout.Checkout, error) {
	if o.Whole {
		return nil, nil
	}
	if o.Scope.listed() {
		return o.Scope.Listing.checkout, nil
	}
	c, err := gitcheckout.Open(ctx, o.Dir)
	if c != nil && o.Git {
		err = c.Unread
	}
	switch {
	case err != nil && (o.Git || o.Action.Source != ""):
		return nil, refusal.Unsubmitted(err)
	case c == nil && o.Git:
		o.Tell("git tracks nothing in %s, so no .gitignore counts; %s names files that should stay here", o.Dir, IgnoreName)
	}
	return c, nil
}

// skipIfGitIgnored reports whether a path is left out because git ignores it. A "!" line in .gavelignore can include the path
// anyway. If s.byGit is false, an ignored path is only recorded, and is still uploaded.
func (s *selection) skipIfGitIgnored(p string, isDir bool, at level) bool {
	if _, listed := s.checkout.Lookup(p); listed || s.checkout == nil || s.isReincluded(p, at) {
		return false
	}
	if _, above := s.checkout.Lookup(path.Dir(p)); (above || path.Dir(p) == ".") && path.Base(p) != gitDirectory && !s.isOutput(p) && s.scope.Only.Has(p) {
		if isDir {
			p += "/"
		}
		s.ignored = append(s.ignored, p)
	}
	return s.byGit
}

// isReincluded reports whether a "!" line in .gavelignore explicitly includes a path, or a directory above it.
func (s *selection) isReincluded(p string, at level) bool { return at.asked || at.ours.Asked(p) }

// restoreLineEnds undoes the line-end conversion of the user's git settings, so that every clone of a commit gives the
// same files.
func (s *selection) restoreLineEnds(entries []tree.Entry) error {
	for i := range entries {
		e := &entries[i]
		if f, _ := s.checkout.Lookup(e.Path); f.CRLF && e.Type == tree.File && s.instead[e.Path].File == "" {
			text, err := farmdir.ReadFile(filepath.Join(s.dir, e.Path), e.Digest.Size)
			if err == nil {
				err = s.substitute(e, bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")))
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// setCommitVariables sets the environment variables that give the build its commit's time and description. It keeps the
// values that the user or the image has already set.
func (o *Inputs) setCommitVariables(ctx context.Context, c *gitcheckout.Checkout) error {
	if c == nil || c.Commit == "" {
		return nil
	}
	if o.Action.Source == "" && !o.Git {
		return nil
	}
	commit := cmp.Or(o.sourceCommit(), c.Commit) // HEAD may be another commit with the same files
	if o.Git {
		seconds, err := c.Time(ctx, commit)
		if err != nil {
			return err
		}
		o.setDefault("SOURCE_DATE_EPOCH", seconds)
	}
	described, err := c.Describe(ctx, commit)
	o.setDefault(lineage.DescribeVariable, described)
	return err
}

func (o *Inputs) setDefault(name, value string) {
	at, set := slices.BinarySearchFunc(o.Action.Env, name, func(v attest.EnvVar, name string) int { return strings.Compare(v.Name, name) })
	if !set {
		o.Action.Env = slices.Insert(slices.Clone(o.Action.Env), at, attest.EnvVar{Name: name, Value: value})
	}
}
