package builds

import (
	"context"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/api/words"
	"gavel/cas/tree"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/internal/connect"
	"gavel/cmd/gavel/internal/placing"
	"gavel/cmd/gavel/internal/proving"
)

func DownloadCommand() *cobra.Command {
	var to, inputs string
	c := connect.Command(&cobra.Command{
		Use:   "download BUILD -o DIR | --inputs DIR",
		Short: "fetch the outputs of a build, or its inputs",
		Long: `Writes the outputs of a build into the directory DIR. They replace files of the
same names, and other files stay. The files of a failed command need a new or
empty DIR. gavel submit --download builds and fetches in one step.

  gavel download 5f2c91aa --farm farm -o out
  gavel download 5f2c91aa --farm farm --inputs inputs

Every file is checked against its digest. Nothing is written outside of DIR.
Reports go to DIR/not-compared: no other machine confirms them.

With --inputs it writes all that anybody needs to build it again without the
farm (gavel rebuild): the action, its command, the input files, the image and
the attestations. Blobs are stored under their digests, in an OCI layout. Files
that are there already are not fetched again. The farm keeps inputs for as long
as its --retain says. If you submitted the build with --key, give the same --key
to get its inputs.

If other builds made inputs of this one, their steps are saved as graph.proof
beside the attestations, and gavel verify BUNDLE FILE checks them too. That file
has their commands and environment, so only you can read it.`,
		Args: cli.Wants("BUILD"),
	}, connect.Requester, "print what status --json prints", func(ctx context.Context, call *connect.Call) error {
		if to == "" && inputs == "" {
			return cli.Usage("the target directory is missing: give -o DIR, such as -o . for this directory, or --inputs DIR")
		}
		others, _ := os.ReadDir(to) // CheckTarget explains an error
		if to != "" && len(others) == 0 {
			if err := client.CheckTarget(to); err != nil {
				return err
			}
		}
		return client.OnBuild(ctx, call.Farm, call.Key, call.Args[0], func(f *client.Farm, id [32]byte) error {
			call.Term.Watch(f)
			if inputs != "" {
				if err := f.DownloadInputs(ctx, id, inputs); err != nil {
					return err
				}
			}
			var err error
			if len(others) > 0 {
				err = downloadBeside(ctx, f, id, to)
			} else if to != "" {
				err = f.Download(ctx, id, to)
			}
			if err != nil {
				return err
			}
			dirs := []string{f.Dir.Attestations(hex.EncodeToString(id[:]))}
			if inputs != "" {
				dirs = append(dirs, filepath.Join(inputs, client.AttestationsDir))
			}
			err = proving.SaveGraph(ctx, f, dirs)
			if ctx.Err() != nil {
				return ctx.Err()
			} else if err != nil {
				f.Tell("the steps that made its inputs were not saved, so gavel verify BUNDLE FILE will not check them: %v", err)
			}
			if !call.JSON {
				return nil
			}
			return printBuild(ctx, f, call.Term, id, true)
		})
	})
	c.Flags().StringVarP(&to, "output", "o", "", "write the outputs to `DIR`")
	c.Flags().StringVar(&inputs, "inputs", "", "write the inputs and the attestations to `DIR`")
	return c
}

// withStage calls use with a temporary directory for a download.
func withStage(use func(stage string) error) error {
	stage, err := os.MkdirTemp("", "gavel-download-")
	if err != nil {
		return fmt.Errorf("making a directory for the download: %w", err)
	}
	defer os.RemoveAll(stage)
	return use(stage)
}

// downloadBeside is Farm.Download for a directory that has other files. It writes nothing unless the command has
// succeeded, and the whole result has arrived and still stands.
func downloadBeside(ctx context.Context, f *client.Farm, id [32]byte, to string) error {
	report, err := f.Report(ctx, id)
	if err != nil {
		return err
	}
	if report.Failed() {
		return cli.Refused(fmt.Errorf("the command of build %x has failed, so its files do not replace those in %s: nothing was written. Choose a new or empty directory with -o", id[:6], to))
	}
	return withStage(func(stage string) error {
		results, err := placing.Stage(ctx, f, id, stage)
		if err != nil {
			return fmt.Errorf("nothing was written to %s: %w", to, err)
		}
		declared, err := f.DeclaredOutputs(ctx, id)
		if err != nil {
			return err
		}
		if err := placing.Add(to, declared, results); err != nil {
			return err
		}
		var paths []string
		for _, m := range results {
			if m.Type != tree.Dir {
				paths = append(paths, m.Path)
			}
		}
		if len(paths) == 0 {
			f.Tell("the build has no output files")
		} else {
			f.Tell("wrote %s to %s (%s)", words.Paths(paths), to, report.Verdict)
		}
		return nil
	})
}

func declaredBy(order *client.Order) placing.Declared {
	return placing.Declared{Outputs: order.Action.Outputs, Reports: order.Reports}
}

// placeResult writes a build's reports into the directory that was uploaded, and its outputs if the build has passed.
func placeResult(ctx context.Context, f *client.Farm, order *client.Order, report *client.Report, passed bool) error {
	declared := declaredBy(order)
	return withStage(func(stage string) error {
		result, err := declared.Fetch(ctx, f, report, passed, stage)
		if err != nil {
			return err
		}
		return declared.Place(order.Dir, result)
	})
}
