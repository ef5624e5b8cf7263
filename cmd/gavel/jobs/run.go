package jobs

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"gavel/api/client"
	"gavel/api/refusal"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/cmd/gavel/ui"
	"gavel/internal/base/atomicdir"
	"gavel/internal/bazel/buildevents"
	"gavel/internal/ociimage"
	"gavel/internal/project/buildoptions"
	"gavel/internal/project/jobfile"
	"gavel/internal/project/jobrun"
	"gavel/internal/project/placeoutputs"
	"gavel/internal/project/upload"
	"gavel/internal/proof/lineage"
)

// maxAtOnce is the largest value of --jobs. Each running job needs a stream from the farm.
const maxAtOnce = 64

// usualAtOnce is the default of --jobs.
const usualAtOnce = 16

// overridable lists the flags of gavel submit that gavel run also accepts. They override the options of all jobs.
var overridable = []string{"image", "pool", "validators", "verify", "on-unverified", "max-price"}

// settings are the flags of gavel run.
type settings struct {
	farm, key, file, summary, proofs string
	json, list, noCache              bool
	voice                            ui.Voice
	atOnce                           int
	maxCost                          cli.Credits // --total
	overrides                        buildoptions.Options
	asked                            []string // the jobs that the command line names
	releases                         bool     // the file has a table [release]
}

// Command returns the command gavel run.
func Command() *cobra.Command {
	s := &settings{}
	c := &cobra.Command{
		Use:   "run [JOB…]",
		Short: "run the jobs of gavel.toml, and put their outputs in place",
		Long: `Runs the named jobs of gavel.toml, or all, and the jobs that they need. Each job
is one gavel submit --git --cache. Jobs run side by side. At the end their
outputs and reports are written into the project. gavel init --write makes a
first file.

  gavel run            # all jobs
  gavel run build/gcc  # one job, and the jobs that it needs

This gavel.toml builds with two compilers, and tests one of the programs:

  [defaults]
  image = "debian"

  [jobs.build]
  matrix = { cc = ["gcc", "clang"] }
  command = "make CC={matrix.cc} OUT=bin/{matrix.cc}"
  outputs = ["bin/{matrix.cc}"]

  [jobs.test]
  needs = ["build/gcc"]
  command = "bin/gcc/app --test"

A job has these fields:
  command   a line for sh -e, or a list with a program and its arguments.
            A pipeline fails if one of its parts fails
  outputs   what it makes. Without outputs its exit status is the result
  reports   files that are kept and not compared, also if the job fails.
            A failed test in a JUnit report, *.xml, fails the job
  needs     jobs that must succeed first. It gets their outputs
  matrix    lists of values. Each combination is a job, such as build/gcc
  exclude   combinations to leave out, such as [{ cc = "clang", bits = 32 }]
  dir       the directory that is uploaded; outputs are relative to it
  manual    true: it runs only if it is named or needed
  inputs    the files that it gets, as patterns of .gavelignore; by default all
  git       false: it gets no commit, so other commits reuse its success

inputs and git may also stand below [defaults]. So may these fields, which mean
what the flags of gavel submit mean:
image, env, lock, fetch, warm, timeout, memory, cpus, disk, pids, pool,
validators, verify, vary, on-unverified, max-price, budget, expect-time and
cache. gavel release --help explains the table [release].

A terminal shows what the jobs print, a line for each job that ends, and then at
most six lines: outcome, trust, time and cost, outputs, link, and the error.
A pipe gets the output on standard error, in blocks that CI services fold.

If the file has a table [release], a run rehearses gavel release. At a tag without
changes, the release's jobs see what they would see in the release, unless they
have inputs or git = false. Otherwise gavel names the files that the commit
lacks.

After Ctrl-C the builds go on. The next run in this checkout follows those that
it still needs, and cancels those that it replaces. gavel cancel --stopped
cancels all of them.

gavel logs, status, download, cancel and explain take a job's name, also in
another terminal while the job runs.

A file that you change during the run is kept. Gavel names each output that it
does not write, and says how to get it. It saves a copy before it replaces
content of yours that the job did not get.

Exit status: that of gavel submit for the worst job, and at least 1 if an output
was not written. It is 2 for a mistake in gavel.toml, and then nothing is
submitted. It is also 2 if --total does not cover a job.`,
		Args: cobra.ArbitraryArgs,
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, names []string) error {
			s.overrides = buildoptions.Given(c.Flags(), overridable...)
			if c.ArgsLenAtDash() >= 0 {
				return cli.Usage("gavel run takes job names. To build with one command, use gavel submit DIR -- COMMAND")
			}
			return s.run(ctx, s.voice.Terminal(c, s.json || s.list), names)
		}),
	}
	cli.FarmFlag(c, &s.farm)
	cli.KeyFlag(c, &s.key)
	f := c.Flags()
	f.StringVarP(&s.file, "file", "f", "", "read the jobs from `FILE` (default: gavel.toml or .ci/gavel.toml, here or in a directory above)")
	f.BoolVar(&s.list, "list", false, "check the file and list the jobs; nothing is submitted")
	f.BoolVar(&s.json, "json", false, "print the result as JSON; progress goes to standard error")
	s.voice.AddFlags(c)
	f.Lookup("verbose").Usage = "show each job's steps on the farm, as gavel submit -v does"
	f.BoolVar(&s.voice.Web, "web", false, "at the end, open the page of the run or of its failed job in the browser, or print its link")
	f.BoolVar(&s.noCache, "no-cache", false, "build again, even if nothing has changed")
	s.addTotalFlag(c)
	f.IntVarP(&s.atOnce, "jobs", "j", usualAtOnce, "run at most `N` jobs side by side")
	f.StringVar(&s.summary, "summary", "", "add a summary in Markdown to `FILE`, with links to the builds")
	f.StringVar(&s.proofs, "proofs", "", "save each job's attestations, and the proof of each file that it makes, in `DIR`")
	for _, name := range overridable {
		f.String(name, "", "as in gavel submit, for every job; this `VALUE` overrides the file's")
	}
	return c
}

func (s *settings) addTotalFlag(c *cobra.Command) {
	c.Flags().Var(&s.maxCost, "total", "the most that all jobs cost together, in credits (default: no limit)")
}

func (s *settings) run(ctx context.Context, term *cli.Terminal, names []string) error {
	if s.atOnce < 1 || s.atOnce > maxAtOnce {
		return cli.Usage("--jobs %d: want 1 to %d", s.atOnce, maxAtOnce)
	}
	s.asked = names
	tasks, err := s.plan(names)
	if err != nil {
		return err
	}
	if err := s.listInputs(ctx, tasks); err != nil {
		return err
	}
	if s.list {
		return list(term, tasks, s.json)
	}
	for _, t := range tasks {
		t.Target = placeoutputs.NewTarget(t.Order.Dir, t.Declared())
	}
	edited := readEdits(ctx, s.file, tasks)
	if why := edited.unlikeCommit(); why != "" && s.proofs != "" {
		term.Say("warning: the proofs will not pass gavel verify --source, because %s", why)
	}
	session, err := connect.AsJob(ctx, term, s.farm, s.key)
	if err != nil {
		return err
	}
	defer session.Close()
	return (&run{settings: s, term: term, session: session, farm: session.Farm(), edits: edited, Run: jobrun.Run{Tasks: tasks}}).carryOut(ctx)
}

// carryOut executes the run: it plans a release's tasks if there is one, runs all tasks, and writes and reports their
// results.
func (r *run) carryOut(ctx context.Context) (err error) {
	if r.stage, err = atomicdir.Scratch("gavel-run"); err != nil {
		return cli.Refused(fmt.Errorf("the results directory cannot be used: %w. Nothing was submitted", err))
	}
	defer os.RemoveAll(r.stage)
	r.brief = r.voice.Brief(r.term, r.json)
	if r.release != nil {
		if err := r.planRelease(ctx); err != nil {
			return err
		}
	} else {
		defer r.rehearse(ctx)()
	}
	if r.maxCost.Given {
		total := client.NewTotal(r.maxCost.Value)
		for _, t := range r.Tasks {
			t.Order.Total = total
		}
	}
	r.ID = buildevents.JobsPrefix + rand.Text()
	r.openNotes(ctx)
	defer r.CloseNotes(ctx)
	r.of = r.readSubject(ctx)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	r.feed = startFeed(ctx, r.ID, r.of, r.Tasks, func() grpc.ClientConnInterface { return r.newestFarm().CASConn() })
	r.Schedule(ctx, r.atOnce, r)
	if err := cli.Finishing(ctx); err != nil {
		return err
	}
	r.noted = r.feed.close(endState(&r.Run))
	r.farm = r.newestFarm()
	return r.finish(ctx)
}

// plan reads gavel.toml, and returns a task for each job that is to run.
func (s *settings) plan(names []string) (tasks []*jobrun.Task, err error) {
	if s.file == "" {
		if s.file, err = jobfile.Find("."); err != nil {
			return nil, cli.Refused(err)
		}
	}
	all, release, err := jobfile.Load(s.file, ociimage.Source)
	if err != nil {
		return nil, cli.Refused(err)
	}
	s.releases = release != nil
	chosen := all
	if len(names) > 0 || !s.list {
		if chosen, err = jobfile.Select(all, names); err != nil {
			return nil, cli.Refused(fmt.Errorf("%s: %w", s.file, err))
		}
	}
	if err := release.CheckPipelines(chosen); err != nil {
		return nil, cli.Refused(fmt.Errorf("%s: %w", s.file, err))
	}
	byJob := map[*jobfile.Job]*jobrun.Task{}
	for _, j := range chosen {
		t, err := s.task(j)
		if err != nil {
			return nil, err
		}
		t.Order.Products = s.products(j, all)
		tasks, byJob[j] = append(tasks, t), t
	}
	for _, t := range tasks {
		for _, need := range t.Needs {
			t.Awaits = append(t.Awaits, byJob[need])
		}
	}
	return tasks, nil
}

// listInputs lists the directories of the jobs that have inputs, each once. It refuses a pattern that matches nothing. A
// typing mistake would otherwise leave files out, and a test that is left out passes in silence.
func (s *settings) listInputs(ctx context.Context, tasks []*jobrun.Task) error {
	listings := map[string]*upload.Listing{} // by the jobs' dir
	for _, t := range tasks {
		if t.Inputs == nil {
			continue
		}
		if listings[t.Dir] == nil {
			in := &upload.Inputs{Dir: t.Order.Dir, Git: true, Action: &t.Order.Action, Products: t.Order.Products}
			l, err := in.List(ctx)
			if err != nil {
				return cli.Refused(err)
			}
			listings[t.Dir] = l
		}
		t.Order.Listing = listings[t.Dir]
		if err := t.CheckInputs(t.Order.Listing.Files); err != nil {
			return cli.Refused(fmt.Errorf("%s: %w", s.file, err))
		}
	}
	return nil
}

// products returns the paths in a job's directory that gavel run writes.
func (s *settings) products(j *jobfile.Job, all []*jobfile.Job) (paths []string) {
	for _, other := range all {
		for _, p := range append(other.Outputs(), other.Reports()...) {
			if seen, ok := j.Sees(other, p); ok {
				paths = append(paths, seen)
			}
		}
	}
	dir, _ := filepath.Abs(s.dir(j)) // without it Rel fails
	for _, own := range []string{s.summary, s.proofs} {
		abs, _ := filepath.Abs(own)
		if below, err := filepath.Rel(dir, abs); own != "" && err == nil && filepath.IsLocal(below) {
			paths = append(paths, filepath.ToSlash(below))
		}
	}
	return paths
}

// dir returns the directory that a job uploads.
func (s *settings) dir(j *jobfile.Job) string {
	return filepath.Join(jobfile.Top(s.file), filepath.FromSlash(j.Dir))
}

// task returns a new task for a job, with the build order that the job's options and the flags describe.
func (s *settings) task(j *jobfile.Job) (*jobrun.Task, error) {
	if info, err := os.Stat(s.dir(j)); err != nil || !info.IsDir() {
		return nil, cli.Refused(fmt.Errorf("%s: %w", s.file, j.WrongDir("is wrong: %s is not a directory", j.Dir)))
	}
	options := buildoptions.Options{}
	for _, o := range j.Options {
		if !s.overridden(o.Flag) {
			options[o.Flag] = append(options[o.Flag], o.Value)
		}
	}
	maps.Copy(options, s.overrides)
	if limits := j.Limits(); limits != nil {
		options["env"] = append(options["env"], lineage.LimitsVariable+"="+strings.Join(limits, ","))
	}
	command, err := j.GuardedCommand()
	if err != nil {
		return nil, cli.Refused(fmt.Errorf("%s: %w", s.file, err))
	}
	order, err := options.Order(s.dir(j), command)
	if refused, ok := errors.AsType[*refusal.OptionError](err); ok && s.overridden(refused.Option) {
		return nil, err // a flag is wrong, and not the file
	} else if ok {
		return nil, cli.Refused(s.locate(j, err))
	} else if err != nil {
		return nil, cli.Refused(fmt.Errorf("%s: %w", s.file, j.Wrong("is wrong: %v", err)))
	}
	order.Cached = !s.noCache && (order.Cached || options["cache"] == nil)
	order.Git, order.NeedPackages = true, true
	order.Only = j.Inputs
	order.NoCommit = j.NoGit
	return &jobrun.Task{Job: j, Order: order, Warn: slices.Contains(options["on-unverified"], "warn")}, nil
}

// overridden reports whether a flag of gavel run replaces an option of the file.
func (s *settings) overridden(option string) bool {
	if option == "verify" || option == "validators" { // either replaces both
		return s.overrides["verify"] != nil || s.overrides["validators"] != nil
	}
	return s.overrides[option] != nil
}

// locate adds the file, the line and the field to an error that an option of the job has caused.
func (s *settings) locate(j *jobfile.Job, err error) error {
	if refused, ok := errors.AsType[*refusal.OptionError](err); ok && !s.overridden(refused.Option) {
		if located := j.Locate(refused.Option, refused.Value, err.Error()); located != nil {
			return fmt.Errorf("%s: %w", s.file, located)
		}
	}
	return err
}

// listedJob is a job as gavel run --list --json prints it.
type listedJob struct {
	Name    string   `json:"name"`
	Command []string `json:"command"`
	Dir     string   `json:"dir"`
	Options []string `json:"options,omitempty"` // the file's, as flags of gavel submit
	Needs   []string `json:"needs,omitempty"`
	Outputs []string `json:"outputs,omitempty"`
	Manual  bool     `json:"manual,omitempty"`
	Inputs  []string `json:"inputs,omitzero"` // absent if the job gets all files
	NoGit   bool     `json:"no_git,omitempty"`
}

// list prints the jobs.
func list(term *cli.Terminal, tasks []*jobrun.Task, asJSON bool) error {
	var all []listedJob
	for _, t := range tasks {
		l := listedJob{Name: t.Name, Command: t.Command, Dir: t.Dir, Outputs: t.Outputs(), Manual: t.Manual, Inputs: t.Patterns(), NoGit: t.NoGit}
		for _, o := range t.Options {
			l.Options = append(l.Options, "--"+o.Flag+"="+o.Value)
		}
		for _, need := range t.Needs {
			l.Needs = append(l.Needs, need.Name)
		}
		all = append(all, l)
	}
	if asJSON {
		return term.JSON(all)
	}
	for _, l := range all {
		var about []string
		if l.Manual {
			about = append(about, "manual")
		}
		if len(l.Needs) > 0 {
			about = append(about, "needs "+strings.Join(l.Needs, ", "))
		}
		if len(l.Inputs) > 0 {
			about = append(about, "reads "+strings.Join(l.Inputs, ", "))
		}
		if len(l.Outputs) > 0 {
			about = append(about, "makes "+strings.Join(l.Outputs, ", "))
		}
		term.Print("%s", strings.TrimSpace(fmt.Sprintf("%-*s  %s", nameWidth(tasks), l.Name, strings.Join(about, "; "))))
	}
	return nil
}
