package market

import (
	"cmp"
	"context"
	"os"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/api/client/access"
	"gavel/cmd/gavel/cli"
	"gavel/raftfsm/build"
)

// openCommand opens a requester's account.
func openCommand(dir *string) *cobra.Command {
	var key string
	c := &cobra.Command{
		Use:   "open NAME --key FILE",
		Short: "open an account for a key of your own",
		Long: `Opens an account for a key of your own. It is empty at first: the farm's admin
puts credits into it, with mint or grant. In a farm with a treasurer, a deposit
or a transfer does.

  gavel keys new alice
  gavel account open alice --key alice --farm farm
  gavel account mint alice 100 --farm farm            (by the admin)
  gavel submit --key alice --farm farm --output app . -- make

Use the same --key with all commands that act for this account.`,
		Args: cli.Wants("NAME"),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, args []string) error {
			at, err := access.Locate(*dir)
			if err != nil {
				return err
			}
			if key = cmp.Or(key, os.Getenv(access.KeyVariable), at.Key); key == "" {
				return cli.Usage("the new account needs a key: give --key FILE. `gavel keys new FILE` makes one")
			}
			if err := cli.CheckName("an account", args[0]); err != nil {
				return err
			}
			own, err := access.LoadKey(ctx, key)
			if err != nil {
				return cli.Usage("%v", err)
			}
			f, err := client.ConnectKey(ctx, *dir, key)
			if err != nil {
				return err
			}
			defer f.Close()
			if _, err := f.Do(ctx, build.TypeOpen, &build.Open{Key: own.PublicPKIX(), Name: args[0]}); err != nil {
				return cli.NotDone("no account was opened", err)
			}
			cli.NewTerminal(c).Say("account %s is open", args[0])
			return nil
		}),
	}
	c.Flags().StringVar(&key, "key", "", "your key, a `FILE`; a line of gavel keys export belongs in $GAVEL_KEY, because other users see what is given here (default: $GAVEL_KEY, else that of gavel login)")
	return c
}
