package jobs

import (
	"fmt"
	"path"
	"path/filepath"
	"slices"

	"github.com/kballard/go-shellquote"

	"gavel/cas/tree"
	"gavel/internal/display/words"
	"gavel/internal/project/jobfile"
	"gavel/internal/project/jobrun"
	"gavel/internal/release/recipe"
)

// noteLeftOut names the files of the commit that a release's job does not get.
func (r *run) noteLeftOut(t *jobrun.Task, prepared *recipe.Job) {
	isLink := map[string]bool{}
	for _, l := range prepared.LeftLinks() {
		isLink[l.Path] = true
	}
	if ignored := slices.DeleteFunc(slices.Clone(prepared.LeftOut()), func(p string) bool { return isLink[p] }); len(ignored) > 0 {
		r.note(t, "left out, because .gavelignore names them: %s", words.Paths(ignored))
	}
	r.noteLinks(t, prepared.LeftLinks())
}

func (r *run) noteLinks(t *jobrun.Task, links []tree.Entry) {
	for _, line := range linkAdvice(t.Dir, links) {
		r.note(t, "%s", line)
	}
}

// linkAdvice names the links that lead out of a job's dir, and says how the job can get their files.
func linkAdvice(dir string, links []tree.Entry) (lines []string) {
	var shared, foreign []string
	for _, l := range links {
		p := path.Join(dir, l.Path)
		if dir != "." && !path.IsAbs(l.Target) && filepath.IsLocal(path.Join(path.Dir(p), l.Target)) {
			shared = append(shared, p)
		} else {
			foreign = append(foreign, p)
		}
	}
	if len(shared) > 0 {
		lines = append(lines, fmt.Sprintf("not uploaded: %s (links that lead out of dir = %q). If a job needs these files, give it dir = \".\" in %s, "+
			"and begin its command with `cd %s &&`. Its outputs, reports, inputs and lock are then relative to the project's top",
			words.Paths(shared), dir, jobfile.Name, shellquote.Join(dir)))
	}
	if len(foreign) > 0 {
		lines = append(lines, fmt.Sprintf("not uploaded: %s (links that are absolute, or lead out of the project). If a job needs these files, replace the links by copies", words.Paths(foreign)))
	}
	return lines
}

// lockAdvice says how to give lock files to a job.
func lockAdvice(locks []string) string {
	return fmt.Sprintf("give the job the line `%s` in %s", jobfile.Line("lock", locks), jobfile.Name)
}
