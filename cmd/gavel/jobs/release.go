package jobs

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/internal/base/gitcheckout"
	"gavel/internal/display/words"
	"gavel/internal/project/jobfile"
	"gavel/internal/project/jobrun"
	"gavel/internal/proof/check"
	"gavel/internal/proof/lineage"
	"gavel/internal/protocol/trialfarm"
	"gavel/internal/release/recipe"
	"gavel/internal/release/verifying"
	"gavel/sandbox"
)

// release holds the additional state of a run that builds a tag for a release.
type release struct {
	commit     *recipe.Commit
	folder     string
	withInputs bool
	// first is the original release's proof if this run repeats the release on another farm, and otherwise nil.
	first *lineage.Proof

	images    map[string]sandbox.Image // by digest
	manifests [][]byte                 // for the proof
	followed  []check.ImageAddress     // those of the commit's addresses that have a digest
	report    *check.Report            // on the proof, once it is gathered
	result    *ReleaseResult           // nil until the proof is written
}

// ReleaseCommand returns the command gavel release.
func ReleaseCommand() *cobra.Command {
	s, rel := &settings{atOnce: usualAtOnce}, &release{}
	c := &cobra.Command{
		Use:   "release [TAG]",
		Short: "build a tag into a folder that anybody can check and build again",
		Long: `Builds the commit of TAG, by default the tag of HEAD, as its own gavel.toml
says. The files come from git's objects, so the work tree does not matter. Each
job is built cold, and at least two other machines build it again. In the build,
git describe gives TAG. A job's image must be pinned by its digest.

  git tag v1.0.0 && gavel release  # writes the folder release/v1.0.0

  [release]             gavel init --write writes this table
  jobs = ["build"]      these jobs must pass, and their outputs are published
  farm = "CLUSTER"      the farm's id, as gavel cluster status shows it
  account = "ACCOUNT"   who releases, as gavel keys history NAME shows it. For a
                        CI job, set repository and workflow in its place
  log = "URL"           where readers hear of withdrawals and revoked keys
  recoveries = ["ID"]   the farm's recoveries that readers accept
  vary-clock = true     stop if a result depends on the day of its build
  flat = true           no directories, for a release page; a bundle for cosign
  names = "{stem}-{tag}-{job}{ext}"   for equal names; also {name} and {path}

The folder gets every output, release.proof and SHA256SUMS. With it and a clone,
gavel verify FOLDER and gavel rebuild FOLDER need no account.

Exit status: that of gavel run. The folder is written whole, or not at all.`,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) > 1 {
				return cli.Wants("TAG")(c, args)
			}
			return nil
		},
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, args []string) (err error) {
			if rel.commit, err = openRelease(ctx, s.file, append(args, "")[0]); err != nil {
				return cli.Refused(err)
			}
			defer rel.commit.Close()
			if err := rel.commit.CheckPipelines(rel.commit.All); err != nil {
				return cli.Refused(rel.commit.Locate(fmt.Errorf("%w\nThen commit, and tag the new commit", err)))
			}
			if err := rel.checkFolder(); err != nil {
				return err
			}
			return s.build(ctx, s.voice.Terminal(c, s.json), rel)
		}),
	}
	cli.FarmFlag(c, &s.farm)
	cli.KeyFlag(c, &s.key)
	s.voice.AddFlags(c)
	s.addTotalFlag(c)
	f := c.Flags()
	f.StringVarP(&rel.folder, "output", "o", "", "write the release into `DIR`, which must be new or empty (default: release/TAG)")
	f.StringVarP(&s.file, "file", "f", "", "release the project of this gavel.toml, a `FILE` in the clone (default: the one here or above)")
	f.BoolVar(&rel.withInputs, "with-inputs", false, "add the images, the packages and the content of Git LFS, so that a check and a rebuild need no registry")
	f.BoolVar(&s.json, "json", false, "print the result as JSON; progress goes to standard error")
	f.StringVar(&s.summary, "summary", "", "add a summary in Markdown to `FILE`, with links to the builds")
	return c
}

// openRelease reads a tag's commit. file is the project's gavel.toml in the work tree, or "" for the nearest one here or above.
func openRelease(ctx context.Context, file, tag string) (*recipe.Commit, error) {
	c, err := recipe.Open(ctx, jobfile.Top(file), tag)
	switch {
	case err == nil && file != "" && !isFileOf(c, file):
		c.Close()
		return nil, fmt.Errorf("the commit of %s has no %s. A release needs a committed file with the name %s", c.Tag, file, jobfile.Name)
	case !errors.Is(err, recipe.ErrNoRelease):
		return c, err
	}
	if file == "" {
		listed, _ := gitcheckout.Git(ctx, ".", "ls-files", "-z", "--", "*/"+jobfile.Name, ":!"+jobfile.Aside).Output() // it only improves the advice
		if below := strings.FieldsFunc(string(listed), func(c rune) bool { return c == 0 }); len(below) > 0 {
			return nil, fmt.Errorf("%w in this directory or above. To release a project below, name its file with --file: %s", err, words.Paths(below))
		}
	}
	return nil, fmt.Errorf("%w. `gavel release --help` shows that table: commit it, and tag the new commit", err)
}

// isFileOf reports whether a file of the work tree is the commit's gavel.toml, and not one in a directory below that.
func isFileOf(c *recipe.Commit, file string) bool {
	abs, _ := filepath.Abs(file) // without it the answer is no
	return strings.HasSuffix(filepath.ToSlash(abs), "/"+c.File)
}

// Repeat builds a checked release on another farm, compares the results, and writes a second proof into folder.
func Repeat(ctx context.Context, term *cli.Terminal, farm, key string, asJSON bool, of *verifying.Checked, folder string) error {
	if err := of.Commit.Use(of.Proof.Release.Recipe); err != nil { // a further proof may have had another
		return err
	}
	s := &settings{farm: farm, key: key, json: asJSON, atOnce: usualAtOnce}
	return s.build(ctx, term, &release{commit: of.Commit, folder: folder, first: of.Proof})
}

// build runs the jobs of a release on the farm and writes the result. It prepares all jobs before it submits the first
// one.
func (s *settings) build(ctx context.Context, term *cli.Terminal, rel *release) error {
	if err := rel.checkWritable(); err != nil {
		return err
	}
	session, err := connect.AsJob(ctx, term, s.farm, s.key)
	if err != nil {
		return err
	}
	defer session.Close()
	farm := session.Farm()
	s.file, rel.images = rel.commit.File, map[string]sandbox.Image{}
	r := &run{settings: s, term: term, farm: farm, release: rel}
	if err := rel.checkOrderer(ctx, farm); err != nil {
		return err
	}
	if err := rel.checkRecovery(r.newestRecovery()); err != nil {
		return err
	}
	return r.carryOut(ctx)
}

// checkOrderer returns an error if a release from this farm or account would fail verification, for example because the
// commit's gavel.toml names another farm.
func (rel *release) checkOrderer(ctx context.Context, farm *client.Farm) error {
	c := rel.commit
	info, err := farm.Info(ctx)
	if err != nil {
		return err
	}
	account, err := farm.Account(ctx)
	switch {
	case err != nil:
		return err
	case trialfarm.Farm(info):
		err = trialfarm.Lacks("releases")
	case rel.first != nil && farm.Cluster() == c.Farm:
		err = errors.New("this farm has built the release: name another one, or leave --farm out to build on this machine")
	case rel.first != nil:
	case farm.Cluster() != c.Farm:
		here := &jobfile.Release{Farm: farm.Cluster(), Account: account}
		here.Describe(info.LogUrl, farm.Rosters().RecoveryID(here.Farm))
		advice := moveAdvice(c, here, func(image string) bool { return lacksImage(ctx, farm, image) })
		err = c.Locate(fmt.Errorf("it releases on the farm %x, but this farm is %x: give --farm.\n%s", c.Farm, here.Farm, advice))
	case c.Repository == "" && account != c.Account:
		err = c.Locate(fmt.Errorf("it releases as the account %x, but this key's account is %x: give --key.\n"+
			"If this account releases from now on, put this line into [release], commit, and tag the new commit:\n  account = \"%[2]x\"", c.Account, account))
	}
	if err != nil {
		return cli.Refused(err)
	}
	return nil
}

// planRelease creates a task for each job of the release, with the stricter build settings that a release needs.
func (r *run) planRelease(ctx context.Context) error {
	c := r.release.commit
	c.Observer.Say = func(format string, args ...any) {
		r.note(&jobrun.Task{Job: &jobfile.Job{Name: c.Tag}}, format, args...)
	}
	if r.release.withInputs && c.Flat && c.Version < 2 {
		return cli.Refused(c.Locate(fmt.Errorf("a proof of recipe 1 cannot list %s: write recipe = %d, or leave --with-inputs out", verifying.InputsArchive, recipe.Version)))
	} else if r.release.withInputs {
		c.KeepInputs(r.stagedInputs())
	}
	byJob := map[*jobfile.Job]*jobrun.Task{}
	for _, j := range c.All {
		prepared, config, err := r.release.prepare(ctx, r.farm, j)
		if err != nil {
			return err
		}
		t, o := &jobrun.Task{Job: j, Order: new(*prepared.Order), Recipe: prepared, Proved: true}, prepared.Order
		if len(o.Warm) > 0 || o.Once || o.SamplePPM != 0 || o.Validators < verifying.Validators {
			r.note(t, "a release is built cold and by at least %d validators, whatever warm, verify and validators say", verifying.Validators)
		}
		if t.Limited() {
			r.note(t, "a release gives each job the whole commit, also if the job has the fields inputs or git = false")
		}
		r.noteLeftOut(t, prepared)
		if config == nil {
			r.note(t, "warning: a job without an image uses the workers' own tools, so others can rebuild this release only if they have the same tools")
		}
		o = t.Order
		o.Warm, o.Once, o.SamplePPM, o.Cached, o.Validators = nil, false, 0, false, max(o.Validators, verifying.Validators)
		if err := r.varyClock(t); err != nil {
			return err
		}
		for _, need := range j.Needs {
			// A CI job's login is short, so no build waits for a test. The release still needs every job to pass.
			if len(need.Outputs()) > 0 || c.Repository == "" {
				t.Awaits = append(t.Awaits, byJob[need])
			}
		}
		r.Tasks, byJob[j] = append(r.Tasks, t), t
	}
	r.warnOfEqualNames()
	if err := r.release.followAddresses(ctx); err != nil {
		return err
	}
	r.warnOfPrivateImages()
	return nil
}

// prepare reads a job's files and packages. It also returns the configuration of the job's image, or nil.
func (rel *release) prepare(ctx context.Context, farm *client.Farm, j *jobfile.Job) (_ *recipe.Job, config []byte, _ error) {
	config, err := rel.openImage(ctx, farm, j)
	if err != nil {
		return nil, nil, err
	}
	prepared, err := rel.commit.Prepare(ctx, j, config)
	if err == nil {
		err = prepared.CheckIgnoreFiles()
	}
	if err != nil {
		return nil, nil, cli.Refused(err)
	}
	if secrets := prepared.Secrets(); len(secrets) > 0 {
		return nil, nil, cli.Refused(fmt.Errorf("the commit has gavel's private keys or other secrets, which no release uploads: %s. Remove them from the repository, and replace the keys", words.Paths(secrets)))
	}
	return prepared, config, nil
}

// openImage returns the configuration of a job's image, or nil if the job has none.
func (rel *release) openImage(ctx context.Context, farm *client.Farm, j *jobfile.Job) ([]byte, error) {
	image, _ := recipe.Image(j)
	if _, known := rel.images[image]; known || image == sandbox.HostRoot {
		return rel.images[image].Config, nil
	}
	img, err := farm.OpenImage(ctx, image)
	switch {
	case err != nil && rel.first != nil:
		inFolder, _ := verifying.ImageSource(rel.commit, "FOLDER", image)
		sources := append([]string{inFolder}, rel.commit.Images...)
		return nil, fmt.Errorf("%w. Add the release's image with `gavel image add NAME SOURCE`; SOURCE may be %s", err, strings.Join(sources, " or "))
	case err != nil:
		return nil, fmt.Errorf("the image of job %s: %w", j.Name, err)
	case img.Root() != image:
		return nil, cli.Refused(rel.commit.Locate(j.Wrong("must pin its image by the digest that gavel image list shows: write image = %q, commit, and tag the new commit", img.Root())))
	}
	rel.images[image] = img
	return img.Config, nil
}

// released returns the tasks whose outputs are published.
func (r *run) released() []*jobrun.Task {
	return slices.DeleteFunc(slices.Clone(r.Tasks), func(t *jobrun.Task) bool { return !slices.Contains(r.release.commit.Jobs, t.Job) })
}

// notRun returns the names of the jobs of a release's file that the release does not run. Other runs have none.
func (r *run) notRun() []string {
	if r.release == nil || r.release.first != nil {
		return nil
	}
	return r.release.commit.Omitted()
}

// notRunLine returns the line that names the jobs that a release does not run. It names all of them, because any may
// be a test.
func notRunLine(names []string) string {
	return "Not run: " + strings.Join(names, ", ") + ". A release runs only the jobs that [release] lists, and the jobs that they need"
}
