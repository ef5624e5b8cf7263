package builds

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
)

func LogsCommand() *cobra.Command {
	var dir, key string
	var followIt bool
	c := &cobra.Command{
		Use:   "logs BUILD",
		Short: "show what a build's command printed",
		Long: `Shows what the command of a build printed at the worker that won the build,
standard output and standard error together.

  gavel logs -f 5f2c91aa --farm farm

With -f it goes on until the log is complete. The farm has the log only
encrypted, to a key of the requester, so nobody else can read it. If you
submitted the build with --key, give the same --key here.

If a log is longer than 64 MiB, its first 60 MiB and its last 4 MiB are kept. A
line between them says how much is missing.`,
		Args: cli.Wants("BUILD"),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, args []string) error {
			return client.OnBuild(ctx, dir, key, args[0], func(f *client.Farm, id [32]byte) error {
				err := PrintLog(ctx, f, cli.NewTerminal(c), id, followIt)
				if ctx.Err() != nil && cli.Interrupted(err) {
					return &cli.Exit{Code: client.ExitInterrupted, Err: fmt.Errorf("interrupted while reading the log. If the build runs, it goes on: `gavel cancel %x%s` cancels it", id[:6], f.Again())}
				}
				return err
			})
		}),
	}
	cli.FarmFlag(c, &dir)
	cli.KeyFlag(c, &key)
	c.Flags().BoolVarP(&followIt, "follow", "f", false, "go on until the log is complete")
	return c
}

// PrintLog decrypts a build's log to term's output.
func PrintLog(ctx context.Context, f *client.Farm, term *cli.Terminal, id [32]byte, followIt bool) error {
	var announced, whole bool // announced: the worker will mark the end of the log; whole: the mark has come
	for part, err := range f.OpenLog(ctx, id, followIt) {
		if err != nil {
			return err
		}
		if part.Anew {
			term.Say("-- another worker took over the build and started it again --")
		}
		if part.First {
			announced = len(part.Text) == 0
		}
		whole = len(part.Text) == 0 && !part.First
		if _, err := term.Out.Write(part.Text); err != nil {
			return err
		}
	}
	if announced && !whole {
		term.Say("-- the log is not complete yet: the command still runs, or its worker has not sent the rest --")
	}
	return nil
}
