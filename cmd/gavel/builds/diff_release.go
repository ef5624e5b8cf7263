package builds

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/internal/base/durable"
	"gavel/internal/project/detect"
	"gavel/internal/published"
	"gavel/internal/release/verifying"
)

// gavel diff --release traces the files of a published package to a commit. It first compares the files with the
// commit, which works on every operating system. It builds only if some files remain unexplained. It never passes
// content from a published file to a job.

// ReleaseBuilder runs the jobs that could produce the files that are still unexplained, and adds the jobs' outputs to l as
// candidates. jobFile and imageSource may be empty.
type ReleaseBuilder func(ctx context.Context, term *cli.Terminal, l *published.Ledger, jobFile, imageSource string) error

// NoSandbox is the Builder for operating systems on which gavel cannot build. It always returns an error.
func NoSandbox(context.Context, *cli.Terminal, *published.Ledger, string, string) error {
	return errors.New("gavel builds only on Linux")
}

type flags struct {
	source, release, jobFile, image, accept string
	noBuild                                 bool
}

// WithReleaseFlag adds --release and its related flags to the command gavel diff, which must already have --json and --html.
func WithReleaseFlag(diff *cobra.Command, build ReleaseBuilder) *cobra.Command {
	var f flags
	diff.Flags().StringVar(&f.release, "release", "", "say where each file in the packages comes from, given this `TAG` or commit (default with --source: the tag of HEAD)")
	diff.Flags().StringVar(&f.source, "source", "", "the `CLONE` that has the release (default with --release: the working directory)")
	diff.Flags().StringVar(&f.jobFile, "file", "", "with --release: build the jobs of this `FILE`, and not those of the commit")
	diff.Flags().StringVar(&f.image, "image", "", "with --release: take the jobs' image from `SOURCE`, as for gavel image add")
	diff.Flags().StringVar(&f.accept, "accept", "", "with --release: pass the members that you have read, given in `FILE` as lines of sha256sum")
	diff.Flags().BoolVar(&f.noBuild, "no-build", false, "with --release: only compare with the commit, and run none of its code")
	chosen := func() bool { return diff.Flags().Changed("release") || diff.Flags().Changed("source") }
	otherArgs, otherRun := diff.Args, diff.RunE
	diff.Args = func(c *cobra.Command, args []string) error {
		switch {
		case chosen() && len(args) == 0:
			return cli.Usage("the published files are missing: gavel diff FILE… --release TAG")
		case chosen():
			return nil
		case slices.ContainsFunc([]string{"file", "image", "accept", "no-build"}, c.Flags().Changed):
			return cli.Usage("--file, --image, --accept and --no-build need --release TAG")
		}
		return otherArgs(c, args)
	}
	trace := cli.Action(func(ctx context.Context, c *cobra.Command, paths []string) error {
		return f.trace(ctx, c, paths, build)
	})
	diff.RunE = func(c *cobra.Command, args []string) error {
		if chosen() {
			return trace(c, args)
		}
		return otherRun(c, args)
	}
	return diff
}

func (f *flags) trace(ctx context.Context, c *cobra.Command, paths []string, build ReleaseBuilder) error {
	unused := []string{"farm", "key", "diffoscope"}
	if i := slices.IndexFunc(unused, c.Flags().Changed); i >= 0 {
		return cli.Usage("--%s has no effect with --release: leave it out", unused[i])
	}
	if _, err := os.Stat(f.jobFile); f.jobFile != "" && err != nil {
		return cli.Refused(fmt.Errorf("--file: %w", err))
	}
	if f.noBuild && (f.jobFile != "" || f.image != "") {
		return cli.Usage("--no-build runs no job: leave it out, or leave --file and --image out")
	}
	var accepted published.Accepted
	if c.Flags().Changed("accept") {
		var err error
		if accepted, err = published.ReadAccepted(f.accept); err != nil {
			return cli.Refused(fmt.Errorf("--accept: %w", err))
		}
	}
	term := cli.NewTerminal(c)
	suggestVerify(term, paths)
	report, err := f.account(ctx, term, paths, accepted, build)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err == nil {
		err = showOrigins(c, term, report)
	}
	switch {
	case err != nil:
		return cli.Refused(err) // exit status 1 would say that the files contradict the commit
	case report.Result == published.Accounted:
		return nil
	case report.Result == published.Contradicts:
		return &cli.Exit{Code: client.ExitFailed}
	}
	return &cli.Exit{Code: client.ExitUsage}
}

// suggestVerify points to gavel verify for each folder that gavel release has made. The commit cannot explain such a
// folder's proof or its list of sums.
func suggestVerify(term *cli.Terminal, paths []string) {
	for _, folder := range paths {
		if _, err := os.Stat(filepath.Join(folder, verifying.ProofName)); err == nil {
			term.Say("note: this folder has a %s, which gavel diff does not read. To check the folder with it, run `%s`",
				verifying.ProofName, detect.Line([]string{"gavel", "verify", folder}))
		}
	}
}

func (f *flags) account(ctx context.Context, term *cli.Terminal, paths []string, accepted published.Accepted, build ReleaseBuilder) (*published.Report, error) {
	l, err := published.Open(ctx, cmp.Or(f.source, "."), f.release, paths)
	if err != nil {
		return nil, err
	}
	defer l.Close()
	l.Accepted = accepted
	switch {
	case !slices.ContainsFunc(l.Accounts, (*published.Account).Remains):
	case f.noBuild:
		l.Build.Obstacle = "you gave --no-build"
	default:
		for _, line := range l.Compared() {
			term.Say("%s", line)
		}
		term.Say("gavel now builds the commit in a sandbox, to explain the rest, and may download the packages of its lock files. --no-build stops before that")
		if err := cli.Finishing(ctx); err != nil { // a sandbox must be taken down
			return nil, err
		}
		if err := build(ctx, term, l, f.jobFile, f.image); err != nil {
			l.Build.Obstacle = err.Error()
		}
	}
	return l.Report()
}

func showOrigins(c *cobra.Command, term *cli.Terminal, report *published.Report) error {
	if name := c.Flag("html").Value.String(); name != "" {
		if err := durable.Output(name, report.HTML); err != nil {
			return fmt.Errorf("writing the page: %w", err)
		}
	}
	if c.Flag("json").Value.String() == "true" {
		return term.JSON(report)
	}
	return cli.RenderDefused(term.Out, report.Text)
}
