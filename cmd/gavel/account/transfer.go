package account

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"gavel/api"
	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/internal/logins"
	"gavel/internal/money/payments"
	"gavel/internal/project/buildoptions"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// owner holds the flag --from, which selects the account for which a command acts.
type owner struct {
	from string
}

const ofOwner = `

The account is that of your key. --from NAME takes the key of that name from the
farm's directory. On a seller's machine the account is that of the worker. After
gavel worker join, give the worker's directory as --farm.`

func (o *owner) flags(c *cobra.Command) {
	c.Flags().StringVar(&o.from, "from", "", "act for the account of this `NAME`, with its key in the farm's directory")
}

// dial connects to the farm. If --from is set and the farm's directory has that account's key, it uses that key, unless
// another is given.
func (o *owner) dial(ctx context.Context, farm, key string) (*client.Farm, error) {
	at, err := logins.Locate(farm)
	if err != nil {
		return nil, err
	}
	if at.Dir == "" || o.from == "" {
		return client.ConnectAt(ctx, at, key)
	}
	if err := cli.CheckName("an account", o.from); err != nil {
		return nil, err
	}
	at, key, err = connect.LocateWorker(farm, key, o.from)
	if err != nil {
		return nil, err
	}
	return client.ConnectAt(ctx, at, key)
}

// withBooks connects to the farm, and calls do with the connection and the account's current balances and payouts.
func (o *owner) withBooks(ctx context.Context, call *connect.Call, do func(*client.Farm, *gavelv1.BooksResponse) error) error {
	f, err := call.Keep(o.dial(ctx, call.Farm, call.Key))
	if err != nil {
		return err
	}
	own, err := booksOf(f).Books(ctx, &gavelv1.BooksRequest{Current: true})
	if err != nil {
		return err
	}
	if o.from != "" && own.Name != o.from {
		return cli.Refused(fmt.Errorf("the key belongs to %s, not to %s: nothing was done. Give the right key with --key", own.Name, o.from))
	}
	return do(f, own)
}

func booksOf(f *client.Farm) payments.Remote { return payments.Remote{Client: f.Client} }

// parseAmount reads credits above 0.
func parseAmount(text string) (escrow.Credits, error) {
	amount, err := buildoptions.ParseCredits(text)
	if err != nil {
		return 0, cli.Usage("%v", err)
	}
	if amount <= 0 {
		return 0, cli.Usage("%q is not an amount: give credits above 0, such as 12.5", text)
	}
	return amount, nil
}

// moneyReport is the JSON output of gavel account deposit, transfer and payout, in micro-credits.
type moneyReport struct {
	From      string `json:"from,omitempty"`
	To        string `json:"to,omitempty"`
	Amount    int64  `json:"amount"`
	Number    uint64 `json:"number,omitempty"`
	Reference string `json:"reference,omitempty"`
	Before    bool   `json:"done_before"` // an earlier command has moved the credits, and this one nothing
}

// spending holds the flags of gavel account transfer and gavel account payout.
type spending struct {
	owner
	number uint64
}

const ofRepetition = `

If the command was killed or its outcome is unknown, run it again: it moves
nothing twice. On another machine, add the --number that its error names.`

func (s *spending) flags(c *cobra.Command) {
	s.owner.flags(c)
	c.Flags().Uint64Var(&s.number, "number", 0, "this is the account's transfer or payout number `N`, which the farm carries out once (default: the next)")
}

// spend makes a transfer, or a payout if to is empty.
func (s *spending) spend(ctx context.Context, call *connect.Call, to, amount string) (err error) {
	order := build.Spend{Number: s.number}
	if amount != "all" {
		if order.Amount, err = parseAmount(amount); err != nil {
			return err
		}
	}
	return s.withBooks(ctx, call, func(f *client.Farm, _ *gavelv1.BooksResponse) error {
		if to != "" {
			if order.To, err = Find(ctx, f, to, "nothing was moved"); err != nil {
				return err
			}
		}
		done := false
		spender := payments.Spender{Farm: booksOf(f), Dir: filepath.Join(string(logins.Keep(f.Cluster())), "unreported")}
		sent, err := spender.Spend(ctx, order, func(x payments.Spent) error {
			done = true
			return s.report(call, x, to)
		})
		switch {
		case errors.Is(err, api.ErrOutcomeUnknown):
			return &cli.Exit{Code: client.ExitNoFarm, Err: fmt.Errorf("the farm has not answered, so it is unknown whether %s credits have moved. Run the command again with that amount and --number %d: the credits will not move twice", sent.Amount, sent.Number)}
		case err != nil && !done:
			return cli.NotDone("nothing was moved", err)
		}
		return err
	})
}

func (s *spending) report(call *connect.Call, x payments.Spent, to string) error {
	term := call.Term
	r := moneyReport{From: x.From, To: to, Amount: int64(x.Amount), Number: x.Number, Before: x.Before}
	what := fmt.Sprintf("transfer: %s credits from %s to %s", x.Amount, x.From, to)
	if to == "" {
		r.Reference = build.PayoutReference(x.Movement)
		what = fmt.Sprintf("payout %s: %s credits of %s", r.Reference, x.Amount, x.From)
	}
	switch {
	case x.Before:
		term.Say("%s. An earlier command has made it, as number %d, and nothing was moved now. For one more, run the command again without --number", what, x.Number)
	case to == "":
		term.Say("%s are held for the treasurer. gavel account payout list shows how far it is", what)
	default:
		term.Say("%s", what)
	}
	if call.JSON {
		return term.JSON(r)
	}
	return nil
}

func transferCommand() *cobra.Command {
	var s spending
	c := connect.Subcommand(&cobra.Command{
		Use:   "transfer TO AMOUNT",
		Short: "give credits to another account",
		Long: `Gives available credits to another account. AMOUNT is in credits, such as 12.5,
or all. This is how a worker's operator pays for builds with what it has earned.

  gavel account transfer bob 12.5 --key alice --farm farm
  gavel account transfer requester all --from worker-3 --farm farm
  gavel account transfer alice all --farm gavel-worker` + ofOwner + ofRepetition,
		Args: cli.Wants("TO", "AMOUNT"),
	}, connect.Requester, func(ctx context.Context, call *connect.Call) error {
		if call.Args[0] == "" {
			return cli.Usage("TO is empty: name the account that gets the credits")
		}
		return s.spend(ctx, call, call.Args[0], call.Args[1])
	})
	s.flags(c)
	return c
}

func depositCommand() *cobra.Command {
	var reference string
	c := connect.Subcommand(&cobra.Command{
		Use:   "deposit NAME AMOUNT --reference TEXT",
		Short: "book money that the bank has received for an account",
		Long: `Lets the treasurer book money that the bank has received. The account gets
AMOUNT credits. The reference is the bank's name for the payment. The farm books
each reference once, so the command is safe to repeat. The public log shows the
reference: leave bank details out of it.

  gavel account deposit alice 100 --reference 2026-12-0042 --farm farm`,
		Args: cli.Wants("NAME", "AMOUNT"),
	}, treasurerRole, func(ctx context.Context, call *connect.Call) (err error) {
		m := build.Deposit{Reference: reference}
		if m.Amount, err = parseAmount(call.Args[1]); err != nil {
			return err
		}
		if reference == "" {
			return cli.Usage("a deposit needs the bank's reference for the payment: give --reference TEXT")
		}
		if err := build.CheckReference(reference); err != nil {
			return cli.Usage("%v", err)
		}
		return asTreasurer(ctx, call, func(f *client.Farm, _ *gavelv1.BooksResponse) error {
			if m.Account, err = Find(ctx, f, call.Args[0], "nothing was booked"); err != nil {
				return err
			}
			receipt, err := f.Do(ctx, build.TypeDeposit, &m)
			if err != nil {
				return notRepeated("nothing was booked", err)
			}
			term, before := call.Term, receipt.Detail != ""
			if before {
				term.Say("deposit %q of %s credits for %s is booked already: nothing was added", reference, m.Amount, call.Args[0])
			} else {
				term.Say("deposit %q: %s credits for %s", reference, m.Amount, call.Args[0])
			}
			if call.JSON {
				return term.JSON(moneyReport{To: call.Args[0], Amount: int64(m.Amount), Reference: reference, Before: before})
			}
			return nil
		})
	})
	c.Flags().StringVar(&reference, "reference", "", "the bank's name for the payment, a `TEXT` of at most 128 ASCII characters")
	return c
}

// notRepeated is like cli.NotDone, but for a command that is safe to repeat. If the outcome is unknown, its error
// advises running the command again.
func notRepeated(what string, err error) error {
	if errors.Is(err, api.ErrOutcomeUnknown) {
		return &cli.Exit{Code: client.ExitNoFarm, Err: errors.New("the farm has not answered, so it is unknown whether it accepted the request. It is safe to run the command again")}
	}
	return cli.NotDone(what, err)
}
