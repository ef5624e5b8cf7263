package upload

import (
	"context"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"gavel/api/refusal"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/internal/base/atomicdir"
	"gavel/internal/base/gitcheckout"
	"gavel/internal/display/words"
	"gavel/internal/project/safegitconfig"
	"gavel/verify/attest"
	"gavel/verify/gitsource"
)

// gitDirectory is the name of the directory in which a checkout has git's own files.
const gitDirectory = ".git"

// sourceCommit returns the commit of the action's source, or "" if it has no valid source.
func (o *Inputs) sourceCommit() string {
	_, commit, _ := attest.ParseSource(o.Action.Source)
	return commit
}

// wholeCheckout returns the Inputs for the entire checkout that contains o.Dir, because a commit's id covers the entire tree.
// It makes o.Dir the action's working directory.
func (o *Inputs) wholeCheckout(ctx context.Context) *Inputs {
	top, prefix, _ := strings.Cut(o.git(ctx, "rev-parse", "--show-toplevel", "--show-prefix"), "\n")
	if prefix == "" || o.git(ctx, "cat-file", "-t", o.sourceCommit()+":"+prefix) != "tree" {
		return o // a directory that the commit lacks may hold a copy of its files
	}
	whole := *o
	whole.Dir, o.Action.WorkDir = filepath.FromSlash(top), path.Join(prefix, o.Action.WorkDir)
	o.Tell("with --source the inputs are the whole commit, and the command runs in %s", words.Paths([]string{o.Action.WorkDir}))
	return &whole
}

// selectCommit selects the inputs of an action with a source. It checks that the directory's files equal those of the
// commit that --source names, byte for byte. The directory may also contain files that gavel never uploads, if they are
// not in the commit. A private key of a common kind that is in the commit, often a test key, is uploaded.
func (o *Inputs) selectCommit(ctx context.Context, progress func(tree.Progress)) ([]tree.Entry, *selection, error) {
	repository, commit, err := attest.ParseSource(o.Action.Source)
	if err != nil {
		return nil, nil, refusal.Malformed("--source: %v", err)
	}
	if safegitconfig.InText(repository) == safegitconfig.Found {
		return nil, nil, refusal.Malformed("--source: the URL will be published, but has a token before its @: remove the token")
	}
	root, err := gitsource.Tree(ctx, o.Dir, commit)
	if err != nil {
		return nil, nil, refusal.Unsubmitted(fmt.Errorf("--source: %w", err))
	}
	want := cas.OfSum(root.SHA256, root.SizeBytes)
	c, err := o.openCheckout(ctx)
	if err != nil {
		return nil, nil, err
	}
	s := o.commitSelection(c, nil)
	entries, scanned, err := s.scan(ctx, progress)
	if err == nil && scanned != want && len(s.keys) > 0 {
		s = o.commitSelection(c, slices.DeleteFunc(s.keys, func(p string) bool { return !s.tracked(p) }))
		entries, scanned, err = s.scan(ctx, progress)
	}
	if err == nil && scanned != want {
		entries, s, err = o.restoreCommitted(ctx, commit, want, entries, s, progress)
	}
	return entries, s, err
}

// commitSelection returns a selection for one scan of a commit's checkout. kept lists the private keys that the commit
// contains.
func (o *Inputs) commitSelection(c *gitcheckout.Checkout, kept []string) *selection {
	return &selection{dir: o.Dir, commit: true, checkout: c, byGit: o.Git && c != nil, kept: kept}
}

// restoreCommitted replaces the files that git converted at checkout by their committed text. It returns an error if the
// directory differs from the commit in any other way.
func (o *Inputs) restoreCommitted(ctx context.Context, commit string, want cas.Digest, entries []tree.Entry, before *selection, progress func(tree.Progress)) ([]tree.Entry, *selection, error) {
	dir, err := atomicdir.Scratch("gavel-source")
	if err != nil {
		return nil, nil, refusal.Unsubmitted(fmt.Errorf("--source: %w", err))
	}
	s := o.commitSelection(before.checkout, before.kept)
	s.temporary = dir
	w, err := s.undoCheckoutFilters(ctx, commit, entries)
	if err == nil && len(w.instead) > 0 {
		s.instead, s.rewritten = w.instead, w.paths
		var scanned cas.Digest
		if entries, scanned, err = s.scan(ctx, progress); err == nil && scanned == want {
			return entries, s, nil
		}
	}
	s.close()
	if w != nil {
		before.unlike = w.unlike
	}
	return nil, nil, errors.Join(ctx.Err(), o.notClean(ctx, commit, before))
}

// scan lists the selected files, and computes the root digest.
func (s *selection) scan(ctx context.Context, progress func(tree.Progress)) ([]tree.Entry, cas.Digest, error) {
	options := s.options()
	options.Progress = progress
	entries, err := s.scanDir(ctx, options)
	if err != nil {
		return nil, cas.Digest{}, err
	}
	root, _, err := tree.Directories(entries)
	return entries, root, err
}

// inCommit returns the files of a commit that are among the given paths or below them.
func (o *Inputs) inCommit(ctx context.Context, commit string, paths []string) []string {
	if len(paths) == 0 {
		return nil
	}
	out := o.git(ctx, append([]string{"ls-tree", "-r", "-z", "--name-only", commit, "--"}, paths...)...)
	return strings.FieldsFunc(out, func(r rune) bool { return r == 0 })
}

// notClean returns the error for a directory that is not a clean checkout of the commit.
func (o *Inputs) notClean(ctx context.Context, commit string, s *selection) error {
	why, filtered := o.whyUnclean(ctx, commit, s)
	advice := fmt.Sprintf("`git worktree add DIRECTORY %s` makes a clean checkout", commit[:12])
	if len(s.ignored) > 0 && !s.byGit {
		advice += ", and --git leaves out what git ignores"
	}
	if filtered { // another checkout would have the same problem
		advice = "to build the files as they are here, leave --source out"
	}
	return refusal.Because(fmt.Errorf("%s is not a clean checkout of %s: %s. Nothing was submitted. Advice: %s", o.Dir, commit, why, advice))
}

// git runs git in the directory and returns its output, or "" if it fails.
func (o *Inputs) git(ctx context.Context, args ...string) string {
	out, err := gitcheckout.Git(ctx, o.Dir, args...).Output()
	if err != nil {
		return ""
	}
	return strings.TrimRight(string(out), "\n")
}

// status returns the lines of git status, without files that are never uploaded.
func (o *Inputs) status(ctx context.Context, s *selection) []string {
	ignored := "traditional"
	if s.byGit {
		ignored = "no"
	}
	filter := []string{"--ignored=" + ignored, "--untracked-files=all", "--", "."}
	for _, p := range slices.Concat(s.farms, s.keys) {
		filter = append(filter, ":(exclude,literal)"+p)
	}
	lines, _ := gitcheckout.Status(ctx, o.Dir, filter...) // the refusal stands without them
	return lines
}

// maxUnclean limits how many changed paths an error about an unclean checkout names.
const maxUnclean = 4

// whyUnclean returns the reason why the directory differs from the commit. filtered is true if git itself changes the
// content of files, so that a new checkout would not help.
func (o *Inputs) whyUnclean(ctx context.Context, commit string, s *selection) (why string, filtered bool) {
	if head := o.git(ctx, "rev-parse", "HEAD"); head != commit {
		return "another commit is checked out, " + head, false
	}
	// Files that are never uploaded do not matter, unless the commit has them.
	private := slices.Concat(s.farms, s.keys)
	if held := o.inCommit(ctx, commit, private); len(held) > 0 {
		return "the commit contains " + words.Paths(held) + ", which gavel never uploads (a farm's directory, or its keys). Remove this from the repository, and replace the keys", false
	}
	lines := o.status(ctx, s)
	switch {
	case len(lines) == 0 && len(s.unlike) > 0:
		return "an edit or a filter, such as Git LFS, changed the content of " + words.Paths(s.unlike), true
	case len(lines) == 0:
		return "git says that it is clean, but its files are not those of the commit (there is an empty directory, or permissions differ)", false
	}
	shown := lines[:min(len(lines), maxUnclean)]
	for i := range shown {
		shown[i] = strings.Join(strings.Fields(shown[i]), " ")
	}
	text := "git status says " + strings.Join(shown, ", ")
	if more := len(lines) - len(shown); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text, false
}
