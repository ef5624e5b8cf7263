package market

import (
	"bytes"
	"cmp"
	"context"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"gavel/api/client/access"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/words"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/internal/connect"
	"gavel/internal/money/books"
	"gavel/raftfsm/build"
)

// openCommand opens a requester's account.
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

Use the same --key with all commands that act for this account.`,
		Args: cli.Wants("NAME"),
	}, role, func(ctx context.Context, call *connect.Call) error {
		at, err := access.Locate(call.Farm)
		if err != nil {
			return err
		}
		if call.Key = cmp.Or(call.Key, os.Getenv(access.KeyVariable), at.Key); call.Key == "" {
			return cli.Usage("the new account needs a key: give --key FILE. `gavel keys new FILE` makes one")
		}
		if err := cli.CheckName("an account", call.Args[0]); err != nil {
			return err
		}
		own, err := access.LoadKey(ctx, call.Key)
		if err != nil {
			return cli.Usage("%v", err)
		}
		f, err := call.Connect(ctx)
		if err != nil {
			return err
		}
		if _, err := f.Do(ctx, build.TypeOpen, &build.Open{Key: own.PublicPKIX(), Name: call.Args[0]}); err != nil {
			return cli.NotDone("no account was opened", err)
		}
		call.Term.Say("account %s is open", call.Args[0])
		return nil
	})
}

// admitCommand admits an operator with the keys that may act for it.
func admitCommand() *cobra.Command {
	var outside bool
	c := connect.Subcommand(&cobra.Command{
		Use:   "admit OPERATOR KEY.pub[=MACHINE]...",
		Short: "admit an operator and the keys that may act for it",
		Long: `Admits an operator to the farm, and says which keys may act for it. Write a
worker's key as KEY.pub=MACHINE, with the machine that it runs on, and a
requester's key as KEY.pub. The worker then registers itself:

  gavel keys new w9                                   # on the new machine
  gavel account admit acme w9.pub=rack-1 --farm farm  # by the admin
  gavel worker --config worker.json                   # on the new machine

An operator's workers may join the farm's private pools, and its requesters
build there for free. With --outside they may use only pools with prices. An
operator stays what it was at its first admission.

If the operator was admitted before, the new list replaces its keys, and a
warning names the accounts that it lacks. This command needs the admin's key,
keys/admin in the farm's directory.`,
		Args: cobra.MatchAll(cobra.MinimumNArgs(2)),
	}, connect.Admin, func(ctx context.Context, call *connect.Call) error {
		if err := cli.CheckName("an operator", call.Args[0]); err != nil {
			return err
		}
		if n := len(call.Args) - 1; n > MaxMembers {
			return cli.Usage("%d keys are too many: an operator can have at most %d", n, MaxMembers)
		}
		admit := build.Admit{Operator: call.Args[0], Outside: outside}
		for _, text := range call.Args[1:] {
			m, err := parseMember(text)
			if err != nil {
				return err
			}
			admit.Members = append(admit.Members, m)
		}
		f, err := call.Connect(ctx)
		if err != nil {
			return err
		}
		changed, err := f.Farm().Keys(ctx, &gavelv1.KeysRequest{})
		if err != nil {
			return cli.NotDone("nobody was admitted", err)
		}
		for i, m := range admit.Members {
			admit.Members[i].Account = accountOfKey(changed.Keys, m.Account)
		}
		admit.SortMembers()
		before, err := f.Farm().Accounts(ctx, &gavelv1.AccountsRequest{})
		if err != nil {
			return cli.NotDone("nobody was admitted", err)
		}
		if _, err := f.Do(ctx, build.TypeAdmit, &admit); err != nil {
			return cli.NotDone("nobody was admitted", err)
		}
		call.Term.Say("operator %s: %s", admit.Operator, words.Count(len(admit.Members), "key"))
		if lost := droppedAccounts(before.Accounts, &admit); len(lost) > 0 {
			call.Term.Say("warning: these accounts no longer belong to %s: %s. To keep them, run the command again with their keys too", admit.Operator, strings.Join(lost, ", "))
		} else {
			call.Term.Say("this list replaces all keys that %s had before", admit.Operator)
		}
		return nil
	})
	c.Flags().BoolVar(&outside, "outside", false, "the operator is an outsider: its keys may not use private pools")
	return c
}

// accountOfKey returns the account that has or had the key with this hash. Only an account whose key was
// changed can have another id than that hash.
func accountOfKey(changed []*gavelv1.KeyHistory, key build.ID) build.ID {
	for _, h := range changed {
		had := slices.ContainsFunc(h.Events, func(e *gavelv1.KeyEvent) bool { return build.AccountID(e.OldKey) == key })
		if len(h.Account) == len(key) && (had || build.AccountID(h.Key) == key) {
			return build.ID(h.Account)
		}
	}
	return key
}

// droppedAccounts returns the names of the operator's accounts that its new list lacks. The farm does not tell the
// keys that have no account yet.
func droppedAccounts(accounts []*gavelv1.Account, admit *build.Admit) (names []string) {
	for _, a := range accounts {
		listed := slices.ContainsFunc(admit.Members, func(m build.Member) bool { return bytes.Equal(m.Account[:], a.Id) })
		if a.Operator == admit.Operator && !listed {
			names = append(names, a.Name)
		}
	}
	slices.Sort(names)
	return names
}

// MaxMembers is how many keys fit into one command of the farm (a test compares).
const MaxMembers = 512

// parseMember reads KEY.pub or KEY.pub=MACHINE.
func parseMember(text string) (build.Member, error) {
	path, machine, _ := strings.Cut(text, "=")
	if err := cli.CheckMachine(machine); err != nil {
		return build.Member{}, err
	}
	der, err := books.ReadPublicKey(path)
	if err != nil {
		return build.Member{}, cli.Usage("%v", err)
	}
	return build.Member{Account: build.AccountID(der), Machine: machine}, nil
}
