package builds

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/internal/base/durable"
	"gavel/verify/diff"
)

// DiffFlags are the flags of gavel diff, which compares builds or files.
type DiffFlags struct {
	farm, key, html string
	json            bool
	diffoscope      bool
	// rest is true if the external program diffoscope should compare the files whose format gavel cannot read. It is true
	// by default for the user's own files, and --diffoscope=false turns it off.
	rest bool
}

func DiffCommand() *cobra.Command {
	var f DiffFlags
	c := &cobra.Command{
		Use:   "diff BUILD [BUILD] | JOB [JOB] | A B | FILE… --release TAG",
		Short: "show why results, builds, files or directories differ",
		Long: `Shows why results differ, down to the file inside an archive and the byte.

  gavel diff 5f2c91aa --farm farm --html why.html  # the results of a build
  gavel diff 5f2c91aa 0b7e44d1                     # two builds
  gavel diff monday.tar.gz tuesday.tar.gz          # two files or directories
  gavel diff <(sh build.sh) <(sh build.sh)         # two pipes
  gavel diff dist --release v1.0.0                 # packages and their commit

With BUILD it compares the result that the farm delivered with each result that
differs from it. If none was delivered, it compares the first with the others.
With two builds it shows how their commands and inputs differ, and then their
outputs. BUILD/N is action N of a shift. With A and B it needs no farm. A file
whose name looks like a build's id counts as a file.

JOB stands for that job's last build, as in gavel logs. If a command failed on
some machine, gavel names the tests that differ. Two arguments that both exist
as files, or both as directories, are compared as such.

With a worker's directory as --farm, it shows how that worker's result differs:
the exit status, and the names and digests of files, but not their content. The
admin's key shows the same of a result for which a worker was slashed.

It looks into archives, compressed files and programs. It names a cause, such as
a timestamp, a build path, a host name or an order, only if it can prove it.
Links are compared by their targets and not followed. Of directories it also
compares the modes.

If diffoscope is installed, it gets the files of A and B whose format gavel does
not read; --diffoscope=false prevents this. Files that a farm's workers made go
to diffoscope only with --diffoscope.

With --release it says where each file in a published package comes from: the
commit has it, or it is metadata that means what the commit says, or this
machine builds the same bytes. It lists all other files, with their digests and
diffs, and --accept passes those that you have read. It needs a clone and no
farm. It builds only if files remain, and only on Linux.

Exit status:
  0  equal; with --release, each file comes from the commit, or is accepted
  1  different; with --release, something contradicts the commit or its recipe
  2  wrong usage, or it could not compare them; with --release, files remain
     that you must read
  4  no farm answers`,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) == 2 {
				return nil
			}
			return cli.Wants("BUILD, or A and B")(c, args)
		},
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, args []string) error {
			if len(args) == 1 || namesTwoBuilds(args[0], args[1]) {
				ids, err := connect.BuildIDs(ctx, cli.NewTerminal(c), f.farm, f.key, namesStep, args...)
				if err != nil {
					return uncomparable(err)
				}
				if len(ids) == 2 {
					return diffBuilds(ctx, cli.NewTerminal(c), &f, ids[0], ids[1])
				}
				args = ids
			}
			f.rest = len(args) == 2 && !(c.Flags().Changed("diffoscope") && !f.diffoscope)
			var answer *client.DiffAnswer
			var err error
			if len(args) == 2 {
				answer, err = diffPaths(ctx, args[0], args[1], f.Options())
			} else {
				answer, err = client.DiffBuild(ctx, f.farm, f.key, args[0], f.Options())
			}
			if err != nil {
				return uncomparable(err)
			}
			return shownDiff{answer}.show(cli.NewTerminal(c), &f)
		}),
	}
	cli.FarmFlag(c, &f.farm)
	cli.KeyFlag(c, &f.key)
	c.Flags().StringVar(&f.html, "html", "", "also write the report to `FILE`, as one web page")
	c.Flags().BoolVar(&f.json, "json", false, "print JSON")
	c.Flags().BoolVar(&f.diffoscope, "diffoscope", false, "run diffoscope, which must be installed, on everything that differs, and add its report")
	return c
}

// namesTwoBuilds reports whether both arguments name builds or jobs. A job may share its name with a directory, such as
// test, so the arguments count as files only if they can be compared as files.
func namesTwoBuilds(a, b string) bool {
	x, errA := os.Stat(a)
	y, errB := os.Stat(b)
	if errA == nil && errB == nil && x.IsDir() == y.IsDir() {
		return false
	}
	isBuild := func(name string) bool {
		return namesStep(name) && connect.IsAbsent(name) || connect.IsJob(name)
	}
	return isBuild(a) && isBuild(b)
}

// diffBuilds compares the actions of two builds, and then their outputs.
func diffBuilds(ctx context.Context, term *cli.Terminal, f *DiffFlags, a, b string) error {
	d, err := diffActions(ctx, f.farm, f.key, a, b, f.Options())
	if err != nil {
		return uncomparable(err)
	}
	if f.html != "" {
		if err := writePage(f.html, d.Comparisons); err != nil {
			return cli.Refused(err)
		}
	}
	if err := d.Print(term, f.json); err != nil {
		return cli.Refused(fmt.Errorf("printing the differences: %w", err))
	}
	return d.Exit()
}

// Options returns the comparison options. They include this machine's host name and the user's name, which a compared
// file could contain.
func (f *DiffFlags) Options() diff.Options {
	o := diff.Options{Diffoscope: f.diffoscope, DiffoscopeForRest: f.rest}
	if host, err := os.Hostname(); err == nil {
		o.HostNames = append(o.HostNames, host)
	}
	if u, err := user.Current(); err == nil {
		o.Users = append(o.Users, u.Username)
	}
	return o
}

// uncomparable changes the exit status of a comparison's error from 1 to 2, because status 1 means that the files
// differ. It returns errors with other statuses unchanged.
func uncomparable(err error) error {
	if cli.StatusOf(err) != client.ExitFailed {
		return err
	}
	return cli.Refused(fmt.Errorf("the comparison failed: %w", err))
}

// shownDiff prints the result of a comparison as text or as JSON.
type shownDiff struct{ *client.DiffAnswer }

func (a shownDiff) show(term *cli.Terminal, f *DiffFlags) error {
	if f.html != "" {
		if err := writePage(f.html, a.Comparisons); err != nil {
			return cli.Refused(err)
		}
	}
	if err := a.print(term, f.json); err != nil {
		return cli.Refused(fmt.Errorf("printing the differences: %w", err))
	}
	switch {
	case a.Same:
		return nil
	case len(a.Missing) == 0 && len(a.Comparisons) > 0 && !slices.ContainsFunc(a.Comparisons, func(r *diff.Report) bool { return len(r.Differences) > 0 }):
		return cli.Refused(errors.New("the readable parts are equal, but some parts could not be read and compared"))
	}
	return &cli.Exit{Code: client.ExitFailed}
}

func (a shownDiff) print(term *cli.Terminal, asJSON bool) error {
	if asJSON {
		return term.JSON(a.DiffAnswer)
	}
	for _, r := range a.Comparisons {
		if err := cli.RenderDefused(term.Out, r.Text); err != nil {
			return err
		}
	}
	for _, name := range a.Missing {
		term.Print("the result of %s differs, but its worker has not uploaded it, so it cannot be compared", name)
	}
	if x := a.FailingRun; x != nil {
		term.Print("%s", x.Sentences())
	}
	if x := a.FailingRun; x != nil && x.LogMissing == "" {
		term.Print("gavel logs %s shows the log of %s", client.ShortID(a.Build), x.Name())
	}
	if a.Same && len(a.Comparisons) == 0 {
		term.Print("all results of build %s are equal", client.ShortID(a.Build))
	}
	return nil
}

func writePage(path string, reports []*diff.Report) error {
	if err := durable.Output(path, func(out io.Writer) error { return diff.Page(out, reports...) }); err != nil {
		return fmt.Errorf("writing the page: %w", err)
	}
	return nil
}

// diffPaths compares two files or two directories.
func diffPaths(ctx context.Context, a, b string, o diff.Options) (*client.DiffAnswer, error) {
	var directories [2]bool
	for i, path := range []string{a, b} {
		info, err := os.Stat(path)
		if err != nil {
			return nil, fmt.Errorf("%w. Name two files or two directories, or a build", err)
		}
		directories[i] = info.IsDir()
	}
	if directories[0] != directories[1] {
		return nil, fmt.Errorf("one of %s and %s is a directory and the other is not. Name two files or two directories", a, b)
	}
	var r *diff.Report
	var err error
	if directories[0] {
		r, err = DiffDirectories(ctx, a, b, a, b, o)
	} else {
		r, err = diffFiles(ctx, a, b, o)
	}
	if err != nil {
		return nil, err
	}
	return &client.DiffAnswer{Same: r.Same(), Comparisons: []*diff.Report{r}}, nil
}

// DiffDirectories compares the directories a and b. The report calls them nameA and nameB.
func DiffDirectories(ctx context.Context, nameA, nameB, a, b string, o diff.Options) (*diff.Report, error) {
	x, err := diff.OpenDir(a)
	if err != nil {
		return nil, err
	}
	defer x.Close() // read only: there is nothing to lose
	y, err := diff.OpenDir(b)
	if err != nil {
		return nil, err
	}
	defer y.Close()
	return diff.Trees(ctx, nameA, nameB, x, y, o)
}

func diffFiles(ctx context.Context, a, b string, o diff.Options) (*diff.Report, error) {
	as := filepath.Base(a)
	if strings.HasPrefix(a, "/dev/fd/") || strings.HasPrefix(a, "/proc/self/fd/") {
		as = "input" // the number of a file descriptor means nothing to readers
	}
	x, y, err := diff.OpenFileTrees(ctx, a, b, as)
	if err != nil {
		return nil, err
	}
	defer x.Close() // read only: there is nothing to lose
	defer y.Close()
	return diff.Trees(ctx, a, b, x, y, o)
}
