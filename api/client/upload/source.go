package upload

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"gavel/api/refusal"
	"gavel/api/words"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/internal/gitconfig"
	"gavel/verify/attest"
	"gavel/verify/source"
)

// gitDirectory is the directory in which a checkout has git's own files.
const gitDirectory = ".git"

// checkout checks that the directory is the commit that --source names: the files must be the
// same as those in Git's objects, byte for byte. Files that gavel never uploads may be there
// in addition, if they are not in the commit. If the commit has a key of a common kind, often
// a test's, the key is uploaded.
func (o *Inputs) checkout(ctx context.Context, progress func(tree.Progress)) ([]tree.Entry, *selection, error) {
	repository, commit, err := attest.ParseSource(o.Action.Source)
	if err != nil {
		return nil, nil, refusal.Malformed("--source: %v", err)
	}
	if gitconfig.InText(repository) == gitconfig.Found {
		return nil, nil, refusal.Malformed("--source: the URL has a token before its @, but it will be published: give the URL without it")
	}
	root, err := source.Tree(ctx, o.Dir, commit)
	if err != nil {
		return nil, nil, refusal.Because(fmt.Errorf("--source: %w. Nothing was submitted", err))
	}
	want := cas.OfSum(root.SHA256, root.SizeBytes)
	s := &selection{dir: o.Dir, commit: true}
	entries, scanned, err := s.scan(ctx, progress)
	if err == nil && scanned != want && len(s.keys) > 0 {
		s = &selection{dir: o.Dir, commit: true, kept: o.held(ctx, commit, s.keys)}
		entries, scanned, err = s.scan(ctx, progress)
	}
	if err == nil && scanned != want {
		entries, s, err = o.committed(ctx, commit, want, entries, s, progress)
	}
	return entries, s, err
}

// committed takes the texts of the commit if git changed them when it checked them out. Any
// other difference is refused.
func (o *Inputs) committed(ctx context.Context, commit string, want cas.Digest, entries []tree.Entry, before *selection, progress func(tree.Progress)) ([]tree.Entry, *selection, error) {
	dir, err := os.MkdirTemp("", "gavel-source-")
	if err != nil {
		return nil, nil, refusal.Because(fmt.Errorf("--source: %w. Nothing was submitted", err))
	}
	s := &selection{dir: o.Dir, commit: true, kept: before.kept, temporary: dir}
	w, err := o.rewrite(ctx, commit, entries, dir)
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
	entries, err := scanDir(ctx, s.dir, options)
	if err != nil {
		return nil, cas.Digest{}, err
	}
	root, _, err := tree.Directories(entries)
	return entries, root, err
}

// held returns those of the paths, or files below them, that a commit has.
func (o *Inputs) held(ctx context.Context, commit string, paths []string) []string {
	if len(paths) == 0 {
		return nil
	}
	out, err := exec.CommandContext(ctx, "git", append([]string{"-C", o.Dir, "ls-tree", "-r", "-z", "--name-only", commit, "--"}, paths...)...).Output()
	if err != nil {
		return nil
	}
	return strings.FieldsFunc(string(out), func(r rune) bool { return r == 0 })
}

// notClean returns the error for a directory that is not the commit.
func (o *Inputs) notClean(ctx context.Context, commit string, s *selection) error {
	why, filtered := o.unclean(ctx, commit, s)
	advice := fmt.Sprintf("`git worktree add DIRECTORY %s` makes a clean checkout", commit[:12])
	if filtered { // another checkout would have the same problem
		advice = "to build the files as they are here, leave --source out"
	}
	return refusal.Because(fmt.Errorf("%s is not a clean checkout of %s: %s. Nothing was submitted. Advice: %s", o.Dir, commit, why, advice))
}

// git runs git in the directory and returns its output, or "" if it fails.
func (o *Inputs) git(ctx context.Context, args ...string) string {
	out, err := exec.CommandContext(ctx, "git", append([]string{"-C", o.Dir}, args...)...).Output()
	if err != nil {
		return ""
	}
	return strings.TrimRight(string(out), "\n")
}

// status returns the output of git status, without files that are never uploaded.
func (o *Inputs) status(ctx context.Context, s *selection) string {
	filter := []string{"status", "--porcelain", "--ignored", "--untracked-files=all", "--", "."}
	for _, p := range slices.Concat(s.farms, s.keys) {
		filter = append(filter, ":(exclude,literal)"+p)
	}
	return o.git(ctx, filter...)
}

// maxUnclean limits how many paths are named.
const maxUnclean = 4

// unclean finds out why the directory is not the commit. filtered says that git itself changes
// the content of files, so that another checkout would not help.
func (o *Inputs) unclean(ctx context.Context, commit string, s *selection) (why string, filtered bool) {
	git := func(args ...string) string { return o.git(ctx, args...) }
	top, absent := filepath.EvalSymlinks(git("rev-parse", "--show-toplevel"))
	here, err := filepath.Abs(o.Dir)
	if err == nil {
		here, err = filepath.EvalSymlinks(here)
	}
	if err == nil && absent == nil && top != here {
		return "it is not the top of its checkout, which is " + top, false
	}
	if head := git("rev-parse", "HEAD"); head != commit {
		return "another commit is checked out, " + head, false
	}
	// Files that are never uploaded do not matter, unless the commit has them.
	private := slices.Concat(s.farms, s.keys)
	if held := o.held(ctx, commit, private); len(held) > 0 {
		return "the commit contains " + words.Paths(held) + ", which gavel never uploads (a farm's directory, or its keys). Remove this from the repository, and replace the keys", false
	}
	status := o.status(ctx, s)
	switch {
	case status == "" && len(s.unlike) > 0:
		return "git says that it is clean, but a filter, such as Git LFS, changed the content of " + words.Paths(s.unlike), true
	case status == "":
		return "git says that it is clean, but its files are not those of the commit (there is an empty directory, or permissions differ)", false
	}
	lines := strings.Split(status, "\n")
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
