package account

import (
	"context"
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/internal/money/payments"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/verify/keys"
)

// MaxKeys is the most keys that one operator's list can have, because the whole list must fit into one command to the
// farm. A test checks that it matches the farm's limit.
const MaxKeys = 512

// admitCommand returns the command gavel account admit, which changes which keys may act for an operator.
func admitCommand() *cobra.Command {
	var flags admitFlags
	c := connect.Subcommand(&cobra.Command{
		Use:   "admit [OPERATOR [--add | --drop] KEY.pub[=MACHINE]|ACCOUNT...]",
		Short: "let users and workers in, or drop them",
		Long: `Changes which keys may act for an operator. An operator is a company or a group,
and a new name makes a new one. Name a user by her account, or by her key's
file. Write a new worker's key as KEY.pub=MACHINE.

  gavel account admit staff --add alice               # by the admin
  gavel account admit staff --drop alice
  gavel keys new w9                                   # on a new machine
  gavel account admit acme --add w9.pub=rack-1        # by the admin
  gavel worker --config worker.json                   # on the new machine

A word that ends in .pub or has a / is a file. Anybody can open an account under
a free name, so compare the fingerprint that --add prints with the user's own.

--drop names the team, tokens, CI rules and images of each account, and says
what becomes of them. It refuses a registered worker: use gavel worker remove.

Without --add and --drop, all arguments are files, and they are the operator's
whole list. Its workers stay. A list that lacks any other key is refused.

An operator's workers may join the farm's private pools, and its requesters
build there for free. A worker never builds for its own operator, so keep users
and workers under different operators. With --outside they may use only pools
with prices. An operator stays what it was at its first admission.

Without arguments it shows whom the farm lets in. After gavel restore, only the
admin's key works until --confirm has confirmed that list.

This command needs the admin's key, keys/admin in the farm's directory.`,
	}, connect.Admin, func(ctx context.Context, call *connect.Call) error {
		switch bare := len(call.Args) == 0 && len(flags.sections) == 0 && !flags.outside; {
		case bare && call.JSON:
			return cli.Usage("the list has no JSON: gavel account --json, gavel keys token list --json and gavel ci list --json have its parts")
		case bare:
			return showAndConfirm(ctx, call, flags.confirm)
		case flags.confirm:
			return cli.Usage("--confirm takes no operator or key: change the list first, and then confirm it")
		case len(call.Args) < 2:
			return cli.Usage("give an operator and a key or an account, such as: gavel account admit staff --add alice")
		}
		wanted, err := flags.change(call.Args)
		if err != nil {
			return err
		}
		f, err := call.Connect(ctx)
		if err != nil {
			return err
		}
		return admit(ctx, f, call.Term, wanted)
	})
	flags.add(c)
	return c
}

// admitFlags are the flags of gavel account admit.
type admitFlags struct {
	outside  bool
	confirm  bool
	sections []admitSection // in the order of the command line
}

// admitSection is one --add or --drop. It covers the arguments up to the next section.
type admitSection struct {
	drop  bool
	start int // the number of arguments before the flag
}

func (f *admitFlags) add(c *cobra.Command) {
	section := func(drop bool) func(string) error {
		return func(value string) error {
			if value != "true" {
				return errors.New("write a space in place of the =")
			}
			f.sections = append(f.sections, admitSection{drop: drop, start: c.Flags().NArg()})
			return nil
		}
	}
	c.Flags().BoolFunc("add", "add the keys and accounts that follow, and keep all others", section(false))
	c.Flags().BoolFunc("drop", "drop the keys and accounts that follow, and keep all others", section(true))
	c.Flags().BoolVar(&f.confirm, "confirm", false, "after a restore, let in all keys, tokens and CI rules that the farm lists")
	c.Flags().BoolVar(&f.outside, "outside", false, "the operator is an outsider: its keys may not use private pools")
}

// change parses the arguments into the requested change. Its errors have exit status 2.
func (f *admitFlags) change(args []string) (*change, error) {
	if err := cli.CheckName("an operator", args[0]); err != nil {
		return nil, err
	}
	if n := len(args) - 1; n > MaxKeys {
		return nil, cli.Usage("%d keys are too many: an operator can have at most %d", n, MaxKeys)
	}
	c := &change{Operator: args[0], Outside: f.outside, Replace: len(f.sections) == 0}
	for i := 1; i < len(args); i++ {
		drop, err := f.drops(i, args[i])
		if err != nil {
			return nil, err
		}
		p, err := parseParty(args[i], !c.Replace)
		if err != nil {
			return nil, err
		}
		if drop {
			c.Drop = append(c.Drop, p)
		} else {
			c.Add = append(c.Add, p)
		}
	}
	return c, nil
}

// drops reports whether the argument at the given index belongs to --drop rather than --add. An argument belongs to the
// last of these flags before it. If the command line has only one such flag, all arguments belong to it, wherever it
// stands.
func (f *admitFlags) drops(index int, arg string) (drop bool, err error) {
	if len(f.sections) > 1 && index < f.sections[0].start {
		return false, cli.Usage("write --add or --drop before %q", arg)
	}
	for i, s := range f.sections {
		if i == 0 || s.start <= index {
			drop = s.drop
		}
	}
	return drop, nil
}

// parseParty parses the name of a key file or, if mayName is set, of an account. Either may end in =MACHINE. Only the
// spelling decides which it is, so that a stranger's account named "alice.pub" is never used in place of a missing
// file.
func parseParty(text string, mayName bool) (party, error) {
	word, machine, _ := strings.Cut(text, "=")
	if err := cli.CheckMachine(machine); err != nil {
		return party{}, err
	}
	if mayName && raftfsm.ValidName(word) && !strings.HasSuffix(word, keys.PublicSuffix) {
		return party{Name: word, Machine: machine}, nil
	}
	der, err := payments.ReadPublicKey(word)
	if err != nil {
		return party{}, cli.Usage("%v", err)
	}
	return party{Key: build.AccountID(der), Machine: machine}, nil
}
