package builds

import (
	"context"
	"fmt"
	"math"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/internal/connect"
	"gavel/cmd/gavel/internal/console"
	"gavel/cmd/gavel/internal/jobnames"
	"gavel/internal/base/shortid"
)

func LogsCommand() *cobra.Command {
	var followIt bool
	var tail uint32
	c := connect.Command(&cobra.Command{
		Use:   "logs BUILD | JOB",
		Short: "show what a build's command printed",
		Long: `Shows what the command of a build printed at the worker that won the build,
standard output and standard error together.

  gavel logs -f 5f2c91aa --farm farm
  gavel logs --tail 20 test/gcc

` + jobnames.Help + `

With -f it goes on until the log is complete. Only the requester can read a log,
and in a private pool its team; see gavel team logs. If you submitted the build
with --key, give the same --key here.

A terminal gets the text and its colours, and no other control sequence. A pipe
gets the bytes as they are.

If a log is longer than 64 MiB, its first 60 MiB and its last 4 MiB are kept. A
line between them says how much is missing.

The exit status is 1 if the build has finished, and its log is lost, removed or
cut off.`,
		Args: cli.Wants(jobnames.Argument),
	}, connect.Requester, connect.NoJSON, func(ctx context.Context, call *connect.Call) error {
		last := -1
		if call.Command.Flags().Changed("tail") {
			last = int(min(tail, math.MaxInt32))
		}
		return jobnames.OnBuild(ctx, call, func(f *client.Farm, id [32]byte) error {
			log := console.NewLog(call.Term)
			log.Strict = true
			err := log.Print(ctx, f, id, followIt, last)
			if ctx.Err() != nil && cli.Interrupted(err) {
				return &cli.Exit{Code: client.ExitInterrupted, Err: fmt.Errorf("interrupted while reading the log. A running build continues: `gavel cancel %s%s` cancels it", shortid.Of(id), f.Again())}
			}
			return err
		})
	})
	c.Flags().BoolVarP(&followIt, "follow", "f", false, "go on until the log is complete")
	c.Flags().Uint32Var(&tail, "tail", 0, "show only the last `N` lines; with -f also those that follow (default: all)")
	return c
}

// PrintLog decrypts a build's log and prints it to term's output.
func PrintLog(ctx context.Context, f *client.Farm, term *cli.Terminal, id [32]byte, followIt bool) error {
	return console.NewLog(term).Print(ctx, f, id, followIt, -1)
}
