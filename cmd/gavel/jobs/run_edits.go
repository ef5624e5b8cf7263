package jobs

import (
	"cmp"
	"context"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"gavel/internal/base/gitcheckout"
	"gavel/internal/display"
	"gavel/internal/display/words"
	"gavel/internal/project/jobfile"
	"gavel/internal/project/jobrun"
	"gavel/internal/project/upload"
)

// edits says how the files of a run differ from the checked-out commit. A release has the zero value.
type edits struct {
	inputs  []string // the changed and untracked paths in the jobs' directories
	jobFile []string // gavel.toml, if it is changed; a job's dir need not have it
	outside string   // a job's directory that is in no git repository, or ""
	err     error    // git has failed, so the lists may be incomplete
}

// readEdits compares the jobs' directories, each once, and their file with the commit.
func readEdits(ctx context.Context, file string, tasks []*jobrun.Task) (e edits) {
	seen := map[string]bool{}
	for _, t := range tasks {
		if seen[t.Order.Dir] {
			continue
		}
		seen[t.Order.Dir] = true
		if !gitcheckout.InWorkTree(t.Order.Dir) {
			e.outside = t.Order.Dir
			continue
		}
		changed, unread := changedFiles(ctx, t)
		asked, unlisted := askedFiles(ctx, t.Order.Dir)
		for _, p := range asked {
			changed = append(changed, path.Join(t.Dir, p))
		}
		e.inputs = append(e.inputs, changed...)
		e.err = cmp.Or(e.err, unread, unlisted)
	}
	slices.Sort(e.inputs)
	e.inputs = slices.Compact(e.inputs)
	if dir := filepath.Dir(file); e.err == nil && gitcheckout.InWorkTree(dir) {
		e.jobFile, e.err = statusOf(ctx, dir, ":(literal)"+filepath.Base(file))
	}
	return e
}

// paths returns all paths that differ from the commit.
func (e edits) paths() []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(e.inputs, e.jobFile))))
}

// mark returns the words with which the farm's pages mark the run, or "" if it has no edits.
func (e edits) mark() string {
	switch {
	case len(e.paths()) > 0:
		return display.UncommittedEdits
	case e.err != nil:
		return display.UnknownEdits
	}
	return ""
}

// unlikeCommit returns the reason why the jobs' inputs may not be those of the commit, or "".
func (e edits) unlikeCommit() string {
	switch {
	case e.outside != "":
		return e.outside + " is in no git repository"
	case e.err != nil:
		return e.err.Error()
	case len(e.inputs) > 0:
		return "these files are not as in the commit: " + words.Paths(e.inputs)
	}
	return ""
}

// changedFiles returns the paths in a task's directory that git reports as changed or untracked. It ignores the files
// that gavel run itself writes.
func changedFiles(ctx context.Context, t *jobrun.Task) ([]string, error) {
	pathspecs := []string{".", ":(exclude,glob)**/*.proof"}
	for _, p := range t.Order.Products {
		pathspecs = append(pathspecs, ":(exclude,literal)"+p)
	}
	return statusOf(ctx, t.Order.Dir, pathspecs...)
}

func statusOf(ctx context.Context, dir string, pathspecs ...string) ([]string, error) {
	lines, err := gitcheckout.Status(ctx, dir, append([]string{"--untracked-files=normal", "--"}, pathspecs...)...)
	for i, line := range lines {
		lines[i] = line[min(len(line), len("XY ")):]
	}
	return lines, err
}

// askedFiles returns the untracked files in dir that the user wants uploaded anyway. Each is named by a line that
// begins with ! in the directory's .gavelignore.
func askedFiles(ctx context.Context, dir string) (asked []string, _ error) {
	text, _ := jobfile.Content(filepath.Join(dir, upload.IgnoreName)) // most projects have none
	for line := range strings.Lines(string(text)) {
		p, adds := strings.CutPrefix(strings.TrimSpace(line), "!")
		p = strings.Trim(p, "/")
		if _, err := os.Lstat(filepath.Join(dir, p)); adds && err == nil {
			asked = append(asked, p)
		}
	}
	if len(asked) == 0 {
		return nil, nil
	}
	c, err := gitcheckout.Open(ctx, dir)
	return slices.DeleteFunc(asked, func(p string) bool {
		f, _ := c.Lookup(p)
		return f.Tracked
	}), err
}
