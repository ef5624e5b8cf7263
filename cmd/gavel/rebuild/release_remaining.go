//go:build linux

package rebuild

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"

	"gavel/cas/tree"
	"gavel/cmd/gavel/cli"
	"gavel/internal/project/jobfile"
	"gavel/internal/published"
	"gavel/internal/release/recipe"
	"gavel/worker/rebuild"
)

// runRemainingJobs runs the jobs that could produce the archive members that l has not explained yet, and offers their
// outputs to l. It uses only JobFile and ImageSource from q.
func runRemainingJobs(ctx context.Context, term *cli.Terminal, l *published.Ledger, q RebuildQuestion, o rebuild.Options) (err error) {
	commit, committed, err := recipe.OpenForeignAt(ctx, l.Release)
	if err != nil {
		return err
	}
	defer commit.Close()
	c := newComparer(term, commit, q, o)
	c.examine = func(ctx context.Context, j *jobfile.Job) error { return c.offer(ctx, l, j) }
	c.automake = slices.ContainsFunc(l.Accounts, (*published.Account).IsMakeDist)
	defer func() {
		l.Build.Recipe, l.Build.Jobs, l.Build.OwnTools = c.answer.Recipe, c.answer.Jobs, c.answer.OwnTools
		for _, f := range c.answer.Failures {
			l.Build.Failures = append(l.Build.Failures, published.Failure(f))
		}
		err = errors.Join(err, c.close())
	}()
	if err := c.prepare(ctx, q, committed); errors.Is(err, errNoGuess) {
		return fmt.Errorf("%w. %s", err, published.FileWarning)
	} else if err != nil {
		return err
	}
	if slices.ContainsFunc([]string{".goreleaser.yml", ".goreleaser.yaml", "goreleaser.yml", "goreleaser.yaml", ".config/goreleaser.yml", ".config/goreleaser.yaml"}, l.Has) {
		term.Say("The build may take long. Programs that GoReleaser made often cannot match it, because they lack -trimpath or hold the time of their build")
	}
	for _, a := range l.Accounts {
		err = errors.Join(err, c.buildFor(ctx, a))
	}
	return err
}

// onlyAutotools returns a new directory that contains only the project's Autotools files. With the whole project, the
// job guesser would prefer Meson or CMake, which make a different tarball.
func (c *comparer) onlyAutotools(project string) (string, error) {
	root, err := os.OpenRoot(project) // so that no link leaves the commit
	if err != nil {
		return "", err
	}
	defer root.Close()
	dir, err := os.MkdirTemp(c.temp, "autotools-")
	if err != nil {
		return "", err
	}
	for _, name := range []string{"configure.ac", "configure.in", "Makefile.am"} {
		text, err := root.ReadFile(name)
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name), text, 0o600)
		}
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return "", err
		}
	}
	return dir, nil
}

// buildFor runs the jobs that could make one published file. It stops as soon as the origin of everything in that file
// is known. It returns an error if no job could make the file.
func (c *comparer) buildFor(ctx context.Context, a *published.Account) error {
	if !a.Remains() {
		return nil
	}
	jobs := c.candidates(a)
	if len(jobs) == 0 {
		return errors.New("gavel knows no job that makes " + a.File.Name + ". Write one into a file, and name it with --file. " + published.FileWarning)
	}
	for _, j := range jobs {
		if !a.Remains() || a.MetByName() && c.commit.Flat { // in a flat release no two outputs have one name
			return nil
		}
		if err := c.run(ctx, j); err != nil {
			return err
		}
	}
	a.Exhausted = !slices.ContainsFunc(jobs, func(j *jobfile.Job) bool { return !c.passed[j] })
	return nil
}

// guessedJobs maps a kind of published file to the guessed job that makes only that kind.
var guessedJobs = map[string]string{published.KindSources: "source", "crate": "crate"}

// candidates returns the jobs that could make a file: those that name it as an output, or else those for the platform in its name.
func (c *comparer) candidates(a *published.Account) []*jobfile.Job {
	jobs := slices.DeleteFunc(slices.Clone(c.commit.Jobs), func(j *jobfile.Job) bool {
		return !slices.ContainsFunc(j.Outputs(), func(output string) bool { return path.Base(output) == path.Base(a.File.Name) })
	})
	if len(jobs) > 0 {
		return jobs
	}
	jobs = slices.Clone(c.commit.Jobs)
	if c.answer.Recipe == guessed {
		only := guessedJobs[a.Kind()]
		jobs = slices.DeleteFunc(jobs, func(j *jobfile.Job) bool { return only != "" && j.Name != only || only == "" && j.Name == "crate" })
	}
	maximum := 0
	for _, j := range jobs {
		maximum = max(maximum, a.File.Likeness(j.Name))
	}
	return slices.DeleteFunc(jobs, func(j *jobfile.Job) bool { return a.File.Likeness(j.Name) < maximum })
}

// isPinned reports whether the recipe itself names the image of a job by its digest, and those of the jobs whose outputs it gets.
func (c *comparer) isPinned(j *jobfile.Job) bool {
	unpinned := func(need *jobfile.Job) bool { return len(need.Outputs()) > 0 && !c.isPinned(need) }
	return c.pinned[j] && !slices.ContainsFunc(j.Needs, unpinned)
}

func (c *comparer) offer(ctx context.Context, l *published.Ledger, j *jobfile.Job) error {
	for _, m := range c.results[j] {
		if m.Type != tree.File {
			continue
		}
		output := published.Output{Job: j.Name, Path: path.Join(j.Dir, m.Path), Placed: c.commit.Place(c.commit.Tag, j, m.Path), Local: m.Local, Pinned: c.isPinned(j)}
		if err := l.Offer(ctx, output); err != nil {
			c.passed[j] = false // not all of its outputs were compared
			return err
		}
	}
	return nil
}
