package market

import (
	"context"
	"os"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/api/client/access"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/internal/books"
	"gavel/raftfsm/build"
)

// TreasurerCommand makes gavel treasurer.
func TreasurerCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "treasurer",
		Short: "take money in and pay it out, through a bank",
		Long: `A treasurer books the money that a bank receives, and has the bank pay accounts
that ask for a payout. The farm keeps the books and holds no money.

  gavel up --dir farm --treasurer new &
  gavel treasurer folder bank init
  gavel treasurer run --folder bank --farm farm

docs/MONEY.md is the manual.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(
		treasurerSetCommand(), treasurerRunCommand(), treasurerListCommand(), folderCommand(),
		treasurerStepCommand("send", "mark a payout as sent, before you pay it by hand", build.PayoutSent,
			"Marks a payout as sent. Its owner can then no longer cancel it, so pay only after\nthis command has succeeded. Do not pay by hand while gavel treasurer run is in\nuse, because that gives every sent payout to its bank."),
		treasurerStepCommand("confirm", "book that the bank has paid a payout", build.PayoutPaid,
			"Books that the bank has paid a payout that was sent. Its credits leave the farm."),
		treasurerStepCommand("return", "give a payout's credits back to its account", build.PayoutReturned,
			"Gives a payout's credits back to its account. If the payout was sent, first stop\ngavel treasurer run and make sure that the bank will never pay it."),
	)
	return c
}

func treasurerKeyFlag(c *cobra.Command, key *string) {
	c.Flags().StringVar(key, "key", "", "the treasurer's key, a `FILE` (default: $GAVEL_KEY, else keys/treasurer in the farm's directory, else that of gavel login)")
}

// asTreasurer calls do with a connection and the books as they are now, if the key is the treasurer's.
func asTreasurer(ctx context.Context, farm, key string, do func(*client.Farm, *gavelv1.BooksResponse) error) error {
	at, err := access.Locate(farm)
	if err != nil {
		return err
	}
	if _, err := os.Stat(at.Dir.Key(books.TreasurerName)); err == nil && key == "" && at.Dir != "" && os.Getenv(access.KeyVariable) == "" {
		key = at.Dir.Key(books.TreasurerName)
	}
	o := owner{farm: &farm, key: key}
	return o.with(ctx, func(f *client.Farm, own *gavelv1.BooksResponse) error {
		if err := books.MustBeTreasurer(own); err != nil {
			return err
		}
		return do(f, own)
	})
}

func treasurerSetCommand() *cobra.Command {
	var farm, key string
	var m build.SetTreasurer
	c := &cobra.Command{
		Use:   "set KEY.pub",
		Short: "name the farm's treasurer, or another one",
		Long: `Lets the admin name the treasurer, or replace it. From then on nobody can mint or
burn credits, for good. A farm that has minted credits cannot get a treasurer.

  gavel keys new anna
  gavel treasurer set anna.pub --name anna --farm farm

If the key has no account yet, it gets one of that --name.`,
		Args: cli.Wants("KEY.pub"),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, args []string) (err error) {
			if err := cli.CheckName("an account", m.Name); err != nil {
				return err
			}
			if m.Key, err = books.ReadPublicKey(args[0]); err != nil {
				return err
			}
			f, err := client.ConnectAdmin(ctx, farm, key)
			if err != nil {
				return err
			}
			defer f.Close()
			before, err := booksOf(f).Books(ctx, &gavelv1.BooksRequest{Current: true})
			if err != nil {
				return err
			}
			if _, err := f.Do(ctx, build.TypeTreasurer, &m); err != nil {
				if len(before.Treasurer) > 0 && !c.Flags().Changed("name") {
					return cli.NotDone("the treasurer stays (a new key needs a new --name)", err)
				}
				return cli.NotDone("no treasurer was named", err)
			}
			now, err := booksOf(f).Books(ctx, &gavelv1.BooksRequest{Current: true})
			if err == nil {
				cli.NewTerminal(c).Say("the account %s is the treasurer", now.TreasurerName)
			}
			return err
		}),
	}
	cli.FarmFlag(c, &farm)
	cli.AdminKeyFlag(c, &key)
	c.Flags().StringVar(&m.Name, "name", books.TreasurerName, "the `NAME` of the account, if the key has none yet")
	return c
}

// treasurerCommand adds the flags and the connection that the treasurer's own commands share.
func treasurerCommand(c *cobra.Command, do func(ctx context.Context, f *client.Farm, own *gavelv1.BooksResponse, args []string, asJSON bool) error) *cobra.Command {
	var farm, key string
	var asJSON bool
	c.RunE = cli.Action(func(ctx context.Context, _ *cobra.Command, args []string) error {
		return asTreasurer(ctx, farm, key, func(f *client.Farm, own *gavelv1.BooksResponse) error { return do(ctx, f, own, args, asJSON) })
	})
	cli.FarmFlag(c, &farm)
	treasurerKeyFlag(c, &key)
	c.Flags().BoolVar(&asJSON, "json", false, "print the result as JSON")
	return c
}

func treasurerListCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "list",
		Short: "show the open payouts of all accounts",
		Long:  "Shows the open payouts of all accounts, and why one waits.\n\n  gavel treasurer list --farm farm",
		Args:  cli.Wants(),
	}
	return treasurerCommand(c, func(_ context.Context, _ *client.Farm, own *gavelv1.BooksResponse, _ []string, asJSON bool) error {
		return writePayouts(cli.NewTerminal(c), own, asJSON)
	})
}

func treasurerStepCommand(name, short string, to build.PayoutState, long string) *cobra.Command {
	c := &cobra.Command{Use: name + " PAYOUT", Short: short, Long: long + "\n\n  gavel treasurer " + name + " gv3fa85f64 --farm farm", Args: cli.Wants("PAYOUT")}
	return treasurerCommand(c, func(ctx context.Context, f *client.Farm, own *gavelv1.BooksResponse, args []string, asJSON bool) error {
		return stepPayout(ctx, cli.NewTerminal(c), f, own, args[0], to, asJSON)
	})
}
