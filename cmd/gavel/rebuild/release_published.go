//go:build linux

package rebuild

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"gavel/api/client"
	"gavel/cas/tree"
	"gavel/cmd/gavel/cli"
	"gavel/internal/project/detect"
	"gavel/internal/project/jobfile"
	"gavel/internal/published"
	"gavel/internal/published/compare"
	"gavel/internal/release/recipe"
	"gavel/sandbox"
	"gavel/sandbox/image"
	"gavel/worker/rebuild"
)

// RebuildQuestion is a request to check whether a tag's jobs reproduce published files that have no proof.
type RebuildQuestion struct {
	Paths       []string // of the files, or of their folders
	Clone, Tag  string   // without a tag, the one of HEAD counts
	JobFile     string   // replaces the commit's gavel.toml, unless it is empty
	ImageSource string   // of the jobs' image, unless it is empty
}

// The possible sources of the jobs: the commit's gavel.toml, the user's own file, or a guess.
const (
	ofCommit = published.OfCommit
	ofReader = published.OfReader
	guessed  = published.Guessed
)

var errNoGuess = errors.New("the tag has no " + jobfile.Name + ", and gavel cannot guess its jobs. Write them into a file, and name it with --file")

// comparer builds a tag's jobs, and compares their outputs with published files. No job sees these files.
type comparer struct {
	builder
	term   *cli.Terminal
	answer *Answer
	passed map[*jobfile.Job]bool // has each job that has run
	pinned map[*jobfile.Job]bool // has each job whose recipe names its image by digest
	// automake says that guessed jobs must use Autotools, even if the project has another build system too.
	automake bool
	// examine is called for each job that has succeeded and whose outputs are part of the release.
	examine func(context.Context, *jobfile.Job) error
}

// compareRebuilt builds a tag's jobs and compares their outputs with the published files in q. It stops building once each
// file has been compared with an output of the same name. If o.OutputDir is not empty, the outputs are copied there.
func compareRebuilt(ctx context.Context, term *cli.Terminal, q RebuildQuestion, o rebuild.Options) (_ *Answer, err error) {
	files, err := compare.List(q.Paths)
	if err != nil {
		return nil, err
	}
	commit, committed, err := recipe.OpenForeign(ctx, cmp.Or(q.Clone, "."), q.Tag)
	if err != nil {
		return nil, fmt.Errorf("%w. The check needs a clone with the tag: name them with --source and --release", err)
	}
	defer commit.Close()
	c := newComparer(term, commit, q, o)
	c.answer.Files, c.examine = files, c.compare
	defer func() { err = errors.Join(err, c.close()) }()
	if err := c.prepare(ctx, q, committed); err != nil {
		return nil, err
	}
	if err := c.buildUntilAllAreMet(ctx); err != nil {
		return nil, err
	}
	compare.Sort(files)
	c.answer.Equal = files[0].Result == compare.SameBytes // the worst
	return c.answer, nil
}

func newComparer(term *cli.Terminal, commit *recipe.Commit, q RebuildQuestion, o rebuild.Options) *comparer {
	o.Progress = func(string) {} // the report comes first, and the terminal shows which job runs
	return &comparer{
		builder: builder{Options: o, commit: commit, source: q.ImageSource}, term: term, passed: map[*jobfile.Job]bool{}, pinned: map[*jobfile.Job]bool{},
		answer: &Answer{Tag: commit.Tag, Commit: commit.ID, Jobs: []string{}},
	}
}

// prepare chooses the jobs and their images. The caller must call close, also after an error.
func (c *comparer) prepare(ctx context.Context, q RebuildQuestion, committed []byte) error {
	if err := c.open(); err != nil {
		return err
	}
	if err := c.chooseJobs(ctx, q.JobFile, committed); err != nil {
		return err
	}
	return c.pinImages(ctx)
}

// chooseJobs loads the jobs from the user's file if one is named, and otherwise from the commit's gavel.toml. Without
// either, it guesses the jobs as gavel init would.
func (c *comparer) chooseJobs(ctx context.Context, file string, committed []byte) error {
	switch {
	case file != "":
		c.answer.Recipe, c.commit.File = ofReader, file
		raw, err := jobfile.Content(file)
		if err != nil {
			return err
		}
		if err := c.commit.Adopt(raw); err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
	case committed != nil:
		c.answer.Recipe = ofCommit
		if err := c.commit.Adopt(committed); err != nil {
			return c.commit.Locate(err)
		}
	default:
		c.answer.Recipe = guessed
		if err := c.guessJobs(ctx); err != nil {
			return fmt.Errorf("%w: %w", errNoGuess, err)
		}
	}
	return nil
}

func (c *comparer) guessJobs(ctx context.Context) error {
	dir, err := c.commit.Directory(ctx)
	if err != nil {
		return err
	}
	if c.automake {
		if dir, err = c.onlyAutotools(dir); err != nil {
			return err
		}
	}
	p, err := detect.Look(dir)
	if err != nil {
		return err
	}
	jobs, released := detect.DraftJobs(p, "")
	if p.Release != nil {
		c.answer.Notes = slices.DeleteFunc(p.Release.Notes, func(note string) bool { return strings.Contains(note, "`gavel run") }) // those are for init
		for _, j := range p.Release.Jobs {
			if j.Optional {
				released = append(released, j.Name)
			}
		}
	}
	if unpinned := p.Unpinned(); len(unpinned) > 0 {
		c.answer.Notes = append(c.answer.Notes, "the commit does not pin these Python packages, so the build takes them from its image or from this machine: "+strings.Join(unpinned, ", "))
	}
	raw, err := jobfile.Write(jobs...)
	if err != nil {
		return err
	}
	if err := c.commit.Adopt(raw, released...); err != nil {
		return err
	}
	c.commit.Flat = p.Release != nil // as gavel init writes it
	return nil
}

// pinImages assigns the image from --image to each job that does not pin an image by its digest.
func (c *comparer) pinImages(ctx context.Context) error {
	given := ""
	for _, j := range c.commit.All {
		root, pinned := recipe.Image(j)
		c.pinned[j] = pinned && root != sandbox.HostRoot
		switch {
		case len(j.Outputs()) == 0, pinned && (root != sandbox.HostRoot || c.source == ""):
			continue
		case c.source == "":
			return fmt.Errorf("job %s names the image %.200q, which only its farm knows: give the image's source with --image", j.Name, root)
		case given == "":
			img, err := image.Open(ctx, c.source, image.Options{Progress: c.Progress})
			if err != nil {
				return err
			}
			given = img.Image.Root()
			c.images[given] = img
		}
		j.Options = append(slices.DeleteFunc(j.Options, func(o jobfile.Option) bool { return o.Flag == "image" }), jobfile.Option{Flag: "image", Value: given})
	}
	return nil
}

// buildUntilAllAreMet runs jobs until each published file has been compared with an output. It begins with the jobs
// whose names are most similar to the files' names, so a user with one file builds only one platform.
func (c *comparer) buildUntilAllAreMet(ctx context.Context) error {
	for left := slices.Clone(c.commit.Jobs); len(left) > 0; {
		open := slices.DeleteFunc(slices.Clone(c.answer.Files), func(f *compare.File) bool { return !f.Open(left, c.commit.Flat) })
		if len(open) == 0 {
			break
		}
		likeness := func(j *jobfile.Job) (maximum int) {
			for _, f := range open {
				maximum = max(maximum, f.Likeness(j.Name))
			}
			return maximum
		}
		next := slices.MaxFunc(left, func(a, b *jobfile.Job) int { return cmp.Compare(likeness(a), likeness(b)) })
		left = slices.DeleteFunc(left, func(j *jobfile.Job) bool { return j == next })
		if err := c.run(ctx, next); err != nil {
			return err
		}
	}
	return nil
}

// run builds a job after those that it needs, and compares its outputs. A test changes no output, so it does not run.
func (c *comparer) run(ctx context.Context, j *jobfile.Job) error {
	if _, ran := c.passed[j]; ran || len(j.Outputs()) == 0 {
		return nil
	}
	c.passed[j] = false
	for _, need := range j.Needs {
		if err := c.run(ctx, need); err != nil || len(need.Outputs()) > 0 && !c.passed[need] {
			return err
		}
	}
	log, all := &client.Tail{}, c.Log
	c.Log = io.MultiWriter(all, log)
	stop := c.term.During(ctx, "building "+j.Name)
	built, dir, err := c.build(ctx, j, sandbox.Profile{})
	stop()
	c.Log = all
	if err != nil {
		return err
	}
	c.answer.Jobs = append(c.answer.Jobs, j.Name)
	c.answer.OwnTools = c.answer.OwnTools || built.Root == sandbox.HostRoot
	if how := client.Failure(built.Manifest.Status.String(), built.Manifest.ExitCode); how != "" {
		c.answer.Failures = append(c.answer.Failures, RebuildFailure{Job: j.Name, How: how, LogEnd: log.Lines(client.ShownLogLines)})
		return nil
	}
	c.passed[j] = true
	if !slices.Contains(c.commit.Jobs, j) {
		return nil
	}
	return errors.Join(c.examine(ctx, j), c.saveOutputs(j, dir))
}

func (c *comparer) compare(ctx context.Context, j *jobfile.Job) error {
	for _, m := range c.results[j] {
		if m.Type != tree.File {
			continue
		}
		output, placed, met := path.Join(j.Dir, m.Path), c.commit.Place(c.commit.Tag, j, m.Path), false
		for _, f := range c.answer.Files {
			fit := f.Fit(output, placed)
			if fit == 0 {
				continue
			}
			result, err := compare.Compare(ctx, f.Path, m.Local)
			if err != nil {
				return fmt.Errorf("comparing %s: %w", f.Path, err)
			}
			f.Take(j.Name, fit, result)
			met = true
		}
		if !met {
			c.answer.Unpublished = append(c.answer.Unpublished, path.Base(placed))
		}
	}
	return nil
}
