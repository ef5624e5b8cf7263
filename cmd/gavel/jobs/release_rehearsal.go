package jobs

import (
	"context"
	"errors"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"gavel/internal/base/gitcheckout"
	"gavel/internal/display/words"
	"gavel/internal/project/jobfile"
	"gavel/internal/project/jobrun"
	"gavel/internal/project/upload"
	"gavel/internal/release/recipe"
	"gavel/sandbox"
)

// rehearse makes gavel run a trial of the release, if the project defines one.
//
// If HEAD has a tag and nothing is uncommitted, the release's jobs get the same actions that gavel release would
// submit, except for jobs that limit their inputs. If there are uncommitted changes, rehearse only lists the changed files. The caller must call the returned
// function after the run.
func (r *run) rehearse(ctx context.Context) (done func()) {
	top := jobfile.Top(r.file)
	if !r.releases || !gitcheckout.InWorkTree(top) {
		return func() {}
	}
	lacking, err := r.uncommitted(ctx)
	if len(lacking) > 0 {
		r.term.Say("note: this run has uncommitted changes, which a release would leave out: %s", words.Paths(lacking))
	}
	if err != nil || len(lacking) > 0 || r.overridden("image") { // the upload reports a checkout that git cannot read
		return func() {}
	}
	c, err := recipe.Open(ctx, top, "")
	if err != nil { // HEAD has no tag, or several
		return func() {}
	}
	if file, _ := filepath.Abs(r.file); strings.HasSuffix(filepath.ToSlash(file), "/"+c.File) {
		if err := r.adopt(ctx, c); err != nil && ctx.Err() == nil {
			r.term.Say("warning: a release of %s would fail: %v", c.Tag, err)
		}
	}
	return c.Close
}

// adopt replaces the run's jobs by those of the commit c, prepared as gavel release would prepare them. If one job
// cannot be prepared, it changes nothing.
func (r *run) adopt(ctx context.Context, c *recipe.Commit) error {
	c.Observer.Say = func(format string, args ...any) {
		r.note(&jobrun.Task{Job: &jobfile.Job{Name: c.Tag}}, format, args...)
	}
	rel := &release{commit: c, images: map[string]sandbox.Image{}}
	recipes := map[*jobrun.Task]*recipe.Job{}
	for _, t := range r.Tasks {
		at := slices.IndexFunc(c.All, func(j *jobfile.Job) bool { return j.Name == t.Name })
		if at < 0 {
			continue
		}
		prepared, _, err := rel.prepare(ctx, r.farm, c.All[at])
		if err != nil {
			return err
		}
		recipes[t] = prepared
	}
	for t, prepared := range recipes {
		t.Job = prepared.Job
		if t.Limited() {
			continue // a tag changes nothing that it can read, so its result stays cached
		}
		t.Recipe = prepared
		t.Order.Warm, t.Order.Reports = nil, nil // a release is built cold, and its action has the reports
	}
	return nil
}

// uncommitted returns the paths that the run uploads and that differ from the commit.
func (r *run) uncommitted(ctx context.Context) (all []string, err error) {
	seen := map[string]bool{}
	for _, t := range r.Tasks {
		if seen[t.Order.Dir] {
			continue
		}
		seen[t.Order.Dir] = true
		changed, unread := changedFiles(ctx, t)
		asked, unlisted := askedFiles(ctx, t.Order.Dir)
		for _, p := range asked {
			changed = append(changed, path.Join(t.Dir, p))
		}
		all, err = append(all, changed...), errors.Join(err, unread, unlisted)
	}
	ofJobs, unread := statusOf(ctx, filepath.Dir(r.file), ":(literal)"+filepath.Base(r.file)) // a job's dir need not have the file
	all = append(all, ofJobs...)
	slices.Sort(all)
	return slices.Compact(all), errors.Join(err, unread)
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
