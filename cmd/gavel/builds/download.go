package builds

import (
	"context"
	"encoding/hex"
	"path/filepath"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/internal/connect"
	"gavel/cmd/gavel/internal/proving"
)

func DownloadCommand() *cobra.Command {
	var to, inputs string
	c := connect.Command(&cobra.Command{
		Use:   "download BUILD -o DIR | --inputs DIR",
		Short: "fetch the outputs of a build, or its inputs",
		Long: `Writes the outputs of a build into the directory DIR, which must be new or
empty.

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
			return cli.Usage("the target directory is missing: give -o DIR, a directory that is new or empty, or --inputs DIR")
		}
		if to != "" {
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
			if to != "" {
				if err := f.Download(ctx, id, to); err != nil {
					return err
				}
			}
			dirs := []string{f.Dir.Attestations(hex.EncodeToString(id[:]))}
			if inputs != "" {
				dirs = append(dirs, filepath.Join(inputs, client.AttestationsDir))
			}
			err := proving.SaveGraph(ctx, f, dirs)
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
