package builds

import (
	"context"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/internal/connect"
	"gavel/raftfsm/build"
)

func CancelCommand() *cobra.Command {
	return connect.Command(&cobra.Command{
		Use:   "cancel BUILD",
		Short: "cancel a build that waits or runs",
		Long: `Cancels a build that waits or runs. Its worker stops the command.

  gavel cancel 5f2c91aa --farm farm

Before the first bid this costs nothing. After it you pay the auctioneer's fee.
A worker that has won the build is paid as if it had finished now, and you also
pay the validators' fees. Once the worker has finished, the build is checked and
cannot be cancelled.

If you submitted the build with --key, give the same --key here. The admin's
key cancels anybody's build.`,
		Args: cli.Wants("BUILD"),
	}, connect.Requester, "print what status --json prints", func(ctx context.Context, call *connect.Call) error {
		return client.OnBuild(ctx, call.Farm, call.Key, call.Args[0], func(f *client.Farm, id [32]byte) error {
			if _, err := f.Do(ctx, build.TypeCancel, &build.Cancel{Build: id}); err != nil {
				return cli.NotDone("the build was not cancelled", err)
			}
			call.Term.Say("cancelled %x", id)
			if !call.JSON {
				return nil
			}
			return printBuild(ctx, f, call.Term, id, true)
		})
	})
}
