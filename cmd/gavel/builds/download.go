package builds

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cas/tree"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/internal/base/atomicdir"
	"gavel/internal/display/words"
	"gavel/internal/project/placeoutputs"
)

func DownloadCommand() *cobra.Command {
	var to, inputs string
	var unverified onUnverified
	c := connect.Command(&cobra.Command{
		Use:   "download (BUILD | JOB) (-o DIR | --inputs DIR)",
		Short: "fetch the outputs of a build, or its inputs",
		Long: `Writes the outputs of a build into the directory DIR. They replace files of the
same names, and other files stay. gavel first saves a copy of a file, unless the
build got its content or gavel wrote it. A file that changes during the download
stays. gavel submit --download builds and fetches in one step.

  gavel download test/gcc -o out
  gavel download 5f2c91aa --farm farm --inputs inputs

` + connect.Help + `

Every file is checked against its digest. Reports go to DIR/not-compared. The
status is that of gavel submit, and at least 1 without files or if one stays.
Only a build with status 0 replaces files. A sampled or warm one has status 0.

--inputs writes all that gavel rebuild needs without the farm: the action, its
command, the input files, the image and the attestations, in an OCI layout. It
skips files that DIR has already. The farm keeps inputs as long as its --retain
says. Give the --key with which you submitted the build. DIR reveals a withheld
command. graph.proof, which only you can read, has the steps that made the
inputs, with their commands and environment unless those are withheld.`,
		Args: cli.Wants(connect.Argument),
	}, connect.Requester, "print what status --json prints", func(ctx context.Context, call *connect.Call) error {
		if to == "" && inputs == "" {
			return cli.Usage("the target directory is missing: give -o DIR, such as -o . for this directory, or --inputs DIR")
		}
		if to == "-" {
			return cli.Usage("gavel download writes no files to standard output: give a directory, such as -o out")
		}
		if err := unverified.check(); err != nil {
			return err
		}
		atomicdir.Tidy(to)
		others, _ := os.ReadDir(to) // CheckTarget explains an error
		if to != "" && len(others) == 0 {
			if err := client.CheckTarget(to); err != nil {
				return err
			}
		}
		return connect.OnBuild(ctx, call, func(f *client.Farm, id [32]byte) error {
			call.Term.Watch(f)
			d := &download{farm: f, id: id, dir: to, warn: unverified.warn()}
			if len(others) > 0 {
				declared, err := f.DeclaredOutputs(ctx, id)
				if err != nil {
					return err
				}
				d.occupied = placeoutputs.NewDownloadTarget(to, declared)
			}
			return d.run(ctx, call, inputs)
		})
	})
	unverified.add(c)
	c.Flags().StringVarP(&to, "output", "o", "", "write the outputs to `DIR`")
	c.Flags().StringVar(&inputs, "inputs", "", "write the inputs and the attestations to `DIR`")
	return c
}

// withStage calls use with a temporary directory for a download.
func withStage(use func(stage string) error) error {
	stage, err := atomicdir.Scratch("gavel-download")
	if err != nil {
		return fmt.Errorf("making a directory for the download: %w", err)
	}
	defer os.RemoveAll(stage)
	return use(stage)
}

// download is one call of gavel download.
type download struct {
	farm     *client.Farm
	id       [32]byte
	dir      string               // for the outputs; empty if only the inputs are wanted
	occupied *placeoutputs.Target // nil unless dir has files already
	warn     bool

	unwritten []client.Unwritten
}

// run writes the outputs and the inputs, and prints the report if --json asks for it.
func (d *download) run(ctx context.Context, call *connect.Call, inputs string) error {
	var shortfall error
	if d.dir != "" {
		result, err := d.farm.Result(ctx, d.id)
		if err != nil {
			return err
		}
		shortfall = d.writeOutputs(ctx, result)
	}
	if inputs != "" {
		if err := d.farm.DownloadInputs(ctx, d.id, inputs); err != nil {
			if shortfall != nil {
				d.farm.Tell("%v", shortfall)
			}
			return err
		}
	}
	err := d.farm.RefreshAttestations(ctx, d.id)
	if ctx.Err() != nil {
		return ctx.Err()
	} else if err != nil && shortfall == nil && !errors.Is(err, fs.ErrPermission) { // the farm's directory may be another user's
		d.farm.Tell("%v", err)
	}
	if !call.JSON {
		return shortfall
	}
	report, err := d.farm.Report(ctx, d.id)
	if err != nil {
		return cmp.Or(shortfall, err)
	}
	report.NotWritten = d.unwritten
	return cmp.Or(reportPrinter{report}.print(call.Term, true), shortfall)
}

// writeOutputs writes a build's files. It returns an error unless the build has passed and all its files are in place.
func (d *download) writeOutputs(ctx context.Context, result *client.Report) error {
	code := result.ExitStatus(d.warn)
	fail := func(consequence string) error {
		return &cli.Exit{Code: code, Err: fmt.Errorf("%w. %s", result.Err(), consequence)}
	}
	switch {
	case result.Outcome == client.OutcomeUnfinished:
		return fail(fmt.Sprintf("Nothing was written. To wait for the result, run `gavel wait %s%s`", client.ShortID(result.Build), d.farm.Again()))
	case code != client.ExitDone && result.CheckFiles() != nil:
		return fail("It has no files to write")
	case result.CheckFiles() != nil:
		return result.CheckFiles()
	case code != client.ExitDone && d.occupied != nil:
		return fail(fmt.Sprintf("Nothing was written, because %s is not empty. To examine the files, run `%s`", d.dir, placeoutputs.FetchCommand(d.farm, result)))
	}
	write := d.intoEmpty
	if d.occupied != nil {
		write = d.besideOthers
	}
	if err := write(ctx, result); err != nil {
		return err
	}
	if code != client.ExitDone {
		return fail(fmt.Sprintf("Its files are in %s: examine them, but do not publish them", d.dir))
	}
	if err := result.Err(); err != nil {
		d.farm.Tell("warning: %v", err)
	}
	return placeoutputs.ChangedError(d.unwritten)
}

// intoEmpty writes a build's result into a new or empty directory. It records the files, so that the next download
// replaces them without saving copies.
func (d *download) intoEmpty(ctx context.Context, _ *client.Report) error {
	if err := d.farm.DownloadUnchecked(ctx, d.id, d.dir); err != nil {
		return err
	}
	if entries, err := d.farm.ListResult(ctx, d.id); err == nil { // the download is complete without a record
		placeoutputs.NoteDownload(d.dir, entries)
	}
	return nil
}

// besideOthers writes a build's result into a directory that has files. It writes nothing until the whole result has
// arrived.
func (d *download) besideOthers(ctx context.Context, report *client.Report) error {
	f, id := d.farm, d.id
	return withStage(func(stage string) error {
		results, err := placeoutputs.Stage(ctx, f, id, stage)
		if err != nil {
			return fmt.Errorf("nothing was written to %s: %w", d.dir, err)
		}
		d.occupied.FetchInputs(ctx, f, report)
		left, err := d.occupied.Add(results)
		if line := left.Copies.Line(""); line != "" {
			f.Tell("%s", line)
		}
		d.unwritten = left.Unwritten("", placeoutputs.FetchCommand(f, report))
		if err != nil {
			for _, u := range d.unwritten {
				f.Tell("%s", placeoutputs.Describe(u))
			}
			return err
		}
		var paths []string
		for _, m := range results {
			if m.Type != tree.Dir && !placeoutputs.Within(m.Path, left.Changed) {
				paths = append(paths, m.Path)
			}
		}
		if len(paths) > 0 {
			f.Tell("wrote %s to %s (%s)", words.Paths(paths), d.dir, report.Verdict)
		}
		return nil
	})
}

// declaredBy returns the paths of an order's outputs and reports, spelled as in the build's result. It cleans the
// reports' paths and gives them forward slashes. The outputs' paths have that form already.
func declaredBy(order *client.Order) placeoutputs.Declared {
	var reports []string
	for _, p := range order.Reports {
		reports = append(reports, path.Clean(filepath.ToSlash(p)))
	}
	return placeoutputs.Declared{Outputs: order.Action.Outputs, Reports: reports}
}

// placeResult writes a build's reports into the directory that was uploaded. If passed is true, it writes the outputs
// there too. It returns the files that it did not write.
func (f *SubmitFlags) placeResult(ctx context.Context, term *cli.Terminal, farm *client.Farm, order *client.Order, report *client.Report, passed bool) ([]client.Unwritten, error) {
	declared, fetch := declaredBy(order), placeoutputs.FetchCommand(farm, report)
	var result placeoutputs.Result
	var left placeoutputs.Left
	err := withStage(func(stage string) (err error) {
		if result, err = declared.Fetch(ctx, farm, report, passed, stage); err != nil {
			return err
		}
		f.target.FetchInputs(ctx, farm, report)
		left, err = f.target.Place(result)
		return err
	})
	if line := left.Copies.Line(""); line != "" {
		term.Say("%s", line)
	}
	unwritten := left.Unwritten("", fetch)
	if !passed || err != nil && len(result.Outputs) == 0 {
		unwritten = append(unwritten, declared.Withheld("", report, fetch)...)
	}
	return unwritten, errors.Join(err, placeoutputs.ChangedError(unwritten))
}
