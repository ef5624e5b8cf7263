//go:build linux

package rebuild

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/cmd/gavel/jobs"
	"gavel/internal/base/recoveryids"
	"gavel/internal/published"
	"gavel/internal/release/recipe"
	"gavel/internal/release/verifying"
	"gavel/worker/engine"
	"gavel/worker/rebuild"
)

// rebuildRelease checks a release, and builds it on this machine or on the farm of --farm.
func rebuildRelease(ctx context.Context, c *cobra.Command, f *rebuildFlags, file string) (err error) {
	term, unused, where := cli.NewTerminal(c), []string{"key"}, "without"
	if f.farm != "" {
		unused, where = []string{"sandbox", "runtime", "work", "log", "image"}, "with"
	}
	unused = append(unused, "inputs", "outputs", "allow-changed")
	if i := slices.IndexFunc(unused, c.Flags().Changed); i >= 0 {
		return cli.Usage("--%s has no effect on a release %s --farm: leave it out", unused[i], where)
	}
	var b *bench
	if f.farm == "" {
		if b, err = f.Open(ctx); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, b.Close()) }()
	}
	f.release.File, f.release.Recoveries = file, recoveryids.Accepted()
	f.release.Lax = true // the rebuild takes the place of the farm's count
	checked, err := f.release.Check(ctx)
	if errors.Is(err, verifying.ErrNoProof) || errors.Is(err, recipe.ErrNoRelease) {
		return cli.Refused(fmt.Errorf("%w. For files that gavel did not release, add --published", err))
	} else if err != nil {
		return cli.Refused(err)
	}
	defer checked.Close()
	if !checked.Report.Verified() {
		return cli.Refused(fmt.Errorf("nothing was built, because the release is NOT verified: %s", checked.Report.Failures[0]))
	}
	if b == nil {
		return jobs.Repeat(ctx, term, f.farm, f.key, f.json, checked, cmp.Or(f.output, checked.Folder))
	}
	o := rebuild.Options{Runner: b.runner, Dir: b.dir, OutputDir: f.output, Log: b.log, Progress: func(line string) { term.Say("%s", line) }}
	result, err := rebuildJobs(ctx, checked, file, o, f.image)
	if err != nil {
		return cli.Refused(err) // exit status 1 would say that the results differ
	}
	return result.Show(term, b.Tail, f.json)
}

// rebuildPublished compares files that have no proof with what a tag builds on this machine.
func rebuildPublished(ctx context.Context, c *cobra.Command, f *rebuildFlags, paths []string) (err error) {
	term, unused := cli.NewTerminal(c), []string{"farm", "key", "proof", "inputs", "outputs", "allow-changed"}
	if i := slices.IndexFunc(unused, c.Flags().Changed); i >= 0 {
		return cli.Usage("--published needs no farm and no proof: leave --%s out", unused[i])
	}
	b, err := f.Open(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.Close()) }()
	q := RebuildQuestion{Paths: paths, Clone: f.release.Source, Tag: f.release.Tag, JobFile: f.jobFile, ImageSource: f.image}
	answer, err := compareRebuilt(ctx, term, q, rebuild.Options{Runner: b.runner, Dir: b.dir, OutputDir: f.output, Log: b.log})
	if err != nil {
		return cli.Refused(err) // exit status 1 would say that the files differ
	}
	return answer.Show(term, f.json)
}

// BuildRemaining is the builds.ReleaseBuilder for Linux. It runs the jobs for gavel diff --release in the native sandbox.
func BuildRemaining(ctx context.Context, term *cli.Terminal, l *published.Ledger, jobFile, imageSource string) (err error) {
	b, err := (&LocalFlags{Sandbox: engine.Native}).Open(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.Close()) }()
	q := RebuildQuestion{JobFile: jobFile, ImageSource: imageSource}
	return runRemainingJobs(ctx, term, l, q, rebuild.Options{Runner: b.runner, Dir: b.dir, Log: b.log})
}

// namesJob reports whether an argument is a job's name. A job often shares its name with a directory or a script, such
// as test, so a file comes first only if it is a bundle, and a directory only if it has a release's proof.
func (f *rebuildFlags) namesJob(name string) bool {
	if f.release.Tag != "" || f.release.Source != "" || len(f.release.Proofs) > 0 || !connect.IsJob(name) {
		return false
	}
	if verifying.IsFolder(name) {
		return !verifying.InFolder(filepath.Join(name, "any"))
	}
	_, err := ReadRecipe(name, "")
	return err != nil
}
