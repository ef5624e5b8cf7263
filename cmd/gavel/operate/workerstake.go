package operate

import (
	"context"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/raftfsm/build"
)

func workerStakeCommand() *cobra.Command {
	var dir, key string
	c := &cobra.Command{
		Use:   "stake NAME CREDITS",
		Short: "add to a worker's stake, from its account",
		Long: `Moves credits from a worker's account to its stake. A worker needs stake for
every pool with prices. So a worker of a private pool takes part in a priced
pool that shares it only after this command:

  gavel account mint worker-3 500 --farm farm
  gavel worker stake worker-3 500 --farm farm

This needs the worker's key, as gavel worker drain does. gavel worker remove
takes the stake back.`,
		Args: cli.Wants("NAME", "CREDITS"),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, args []string) error {
			var amount cli.Credits
			if err := amount.Set(args[1]); err != nil {
				return cli.Usage("CREDITS: %v", err)
			}
			if amount.Value <= 0 || amount.Value > client.MaxAmount {
				return cli.Usage("a stake of %s credits: want more than 0 and at most %s", amount.Value, client.MaxAmount)
			}
			f, w, err := connectWorker(ctx, dir, key, args[0])
			if err != nil {
				return err
			}
			defer f.Close()
			if _, err := f.Do(ctx, build.TypeStake, &build.Stake{Amount: amount.Value}); err != nil {
				return cli.NotDone("nothing was changed", err)
			}
			cli.NewTerminal(c).Say("%s has %s credits more stake", w.Name, amount.Value)
			return nil
		}),
	}
	cli.FarmFlag(c, &dir)
	workerKeyFlag(c, &key)
	return c
}
