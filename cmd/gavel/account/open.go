package account

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"gavel/api"
	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/internal/logins"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// openCommand returns the command gavel account open, which opens a requester's account.
func openCommand() *cobra.Command {
	role := connect.Requester.WithKeyUsage("your key, a `FILE`; a line of gavel keys export belongs in $GAVEL_KEY, because other users see what is given here (default: $GAVEL_KEY, else that of gavel login)")
	return connect.Subcommand(&cobra.Command{
		Use:   "open NAME --key FILE",
		Short: "open an account for a key of your own",
		Long: `Opens an account for a key of your own. It is empty at first: the farm's admin
puts credits into it, with mint or grant. In a farm with a treasurer, a deposit
or a transfer does.

  gavel keys new alice
  gavel account open alice --key alice --farm farm
  gavel account mint alice 100 --farm farm  # by the admin
  gavel submit --key alice --farm farm --output app . -- make

Use the same --key with all commands that act for this account. On a private
farm the admin must also admit the account, and this command says how.

If a stranger has taken your name, the admin can give you that account. The
admin runs gavel keys revoke NAME, which prints the next steps: a new key with
gavel keys rotate, and then gavel account admit. You get the new key from the
admin, and can replace it by your own with gavel keys rotate.`,
		Args: cli.Wants("NAME"),
	}, role, func(ctx context.Context, call *connect.Call) error {
		at, err := logins.Locate(call.Farm)
		if err != nil {
			return err
		}
		if call.Key = cmp.Or(call.Key, os.Getenv(logins.KeyVariable), at.Key); call.Key == "" {
			return cli.Usage("the new account needs a key: give --key FILE. `gavel keys new FILE` makes one")
		}
		if err := cli.CheckName("an account", call.Args[0]); err != nil {
			return err
		}
		own, err := logins.LoadKey(ctx, call.Key)
		if err != nil {
			return cli.Usage("%v", err)
		}
		f, err := call.Connect(ctx)
		if err != nil {
			return err
		}
		if err := Open(ctx, f, call.Term, own, call.Args[0]); err != nil {
			return err
		}
		Newcomer(ctx, f, call.Term, own)
		return nil
	})
}

// Open opens an account for the key with which f is connected.
func Open(ctx context.Context, f *client.Farm, term *cli.Terminal, own *logins.Key, name string) error {
	_, err := f.Do(ctx, build.TypeOpen, &build.Open{Key: own.PublicPKIX(), Name: name})
	if nameIsTaken(ctx, f, err) {
		return cli.NotDone("no account was opened", fmt.Errorf("%w. Choose another name. If a stranger has taken your name, the farm's admin can give you that account: see gavel account open --help", err))
	}
	if err != nil {
		return cli.NotDone("no account was opened", err)
	}
	term.Say("account %s is open", name)
	return nil
}

// HowToPay returns the step that gives an account credits.
func HowToPay(own *gavelv1.BooksResponse, amount escrow.Credits) string {
	if len(own.Treasurer) == 0 {
		return fmt.Sprintf("ask the farm's admin to run: gavel account mint %s %s", own.Name, amount)
	}
	return fmt.Sprintf("pay %s credits to the farm's treasurer, with the reference %s", amount, own.Name)
}

// SayHowToBuy tells the owner of an empty account how to get credits. It prints nothing if the farm sells no builds, or
// does not answer.
func SayHowToBuy(ctx context.Context, f *client.Farm, term *cli.Terminal) {
	info, err := f.Info(ctx)
	if err != nil || !slices.ContainsFunc(info.Pools, sells) {
		return
	}
	if own, err := booksOf(f).Books(ctx, &gavelv1.BooksRequest{Current: true}); err == nil && own.Available == 0 {
		term.Say("%s has no credits. To begin, %s", own.Name, HowToPay(own, 100*escrow.One))
		term.Say("gavel account shows when the credits have arrived. Then build with: gavel submit --output FILE DIR -- COMMAND")
	}
}

// nameIsTaken reports whether the farm has refused to open an account because of its name. The farm uses the same code
// for a key that has an account already.
func nameIsTaken(ctx context.Context, f *client.Farm, err error) bool {
	if refused, ok := errors.AsType[*api.RefusedError](err); !ok || refused.Code != build.CodeExists {
		return false
	}
	self, err := f.Farm().Self(ctx, &gavelv1.SelfRequest{})
	return err == nil && !self.Known
}
