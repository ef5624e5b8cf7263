package builds

import (
	"context"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/raftfsm/build"
)

func CancelCommand() *cobra.Command {
	var dir, key string
	var asJSON bool
	c := &cobra.Command{
		Use:   "cancel BUILD",
		Short: "cancel a build that waits or runs",
		Long: `Cancels a build that waits or runs. Its worker stops the command.

  gavel cancel 5f2c91aa --farm farm

Before the first bid this costs nothing. After it you pay the auctioneer's fee.
A worker that has won the build is paid as if it had finished now, and since
rules 8 you also pay the validators' fees. Once the worker has finished, the
build is checked and cannot be cancelled. Under rules before 7 (gavel cluster
rules) a build can be cancelled only until a worker has won it.

If you submitted the build with --key, give the same --key here. The admin's
key cancels anybody's build.`,
		Args: cli.Wants("BUILD"),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, args []string) error {
			return client.OnBuild(ctx, dir, key, args[0], func(f *client.Farm, id [32]byte) error {
				if _, err := f.Do(ctx, build.TypeCancel, &build.Cancel{Build: id}); err != nil {
					return cli.NotDone("the build was not cancelled", err)
				}
				cli.NewTerminal(c).Say("cancelled %x", id)
				if !asJSON {
					return nil
				}
				return printBuild(ctx, f, cli.NewTerminal(c), id, true)
			})
		}),
	}
	cli.FarmFlag(c, &dir)
	cli.KeyFlag(c, &key)
	c.Flags().BoolVar(&asJSON, "json", false, "print what status --json prints")
	return c
}
