package jobs

import (
	"context"
	"slices"

	"gavel/internal/base/gitcheckout"
	"gavel/internal/display/words"
	"gavel/internal/project/jobfile"
	"gavel/internal/project/jobrun"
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
	lacking := r.edits.paths()
	if len(lacking) > 0 {
		r.term.Say("note: this run has uncommitted changes, which a release would leave out: %s", words.Paths(lacking))
	}
	if r.edits.err != nil || len(lacking) > 0 || r.overridden("image") { // the upload reports a checkout that git cannot read
		return func() {}
	}
	c, err := recipe.Open(ctx, top, "")
	if err != nil { // HEAD has no tag, or several
		return func() {}
	}
	if isFileOf(c, r.file) {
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
		r.noteLinks(t, prepared.LeftLinks())
		t.Order.Warm, t.Order.Reports = nil, nil // a release is built cold, and its action has the reports
	}
	return nil
}
