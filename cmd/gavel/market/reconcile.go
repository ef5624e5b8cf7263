package market

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"gavel/api"
	"gavel/api/client"
	"gavel/api/client/farmdir"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/internal/money/books"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// maxPaidBytes is enough for build.MaxLostPayouts lines.
const maxPaidBytes = 1 << 20

func treasurerReconcileCommand() *cobra.Command {
	var none, more bool
	c := &cobra.Command{
		Use:   "reconcile [FILE]",
		Short: "after a recovery, book the payouts that the farm has lost",
		Long: `Books the payouts that the bank has paid and a recovered farm may have lost.
Transfers and payouts wait for this, or their credits could leave twice.

  gavel treasurer run --once --folder bank --farm farm   books lost deposits first
  gavel treasurer reconcile paid.csv --farm farm
  gavel treasurer reconcile --none --farm farm           the bank has paid nothing

FILE has the columns reference, account and amount, with a line for each payout
that the bank has paid since the time that the recovery names, at most 1024. Wait
until the bank has no order open. All lines are booked, or none.

An account may lack the credits, or the farm may have lost the account too. That
account then owes the rest, and its next credits repay it. The others go on.`,
		Args: cobra.MaximumNArgs(1),
	}
	c.Flags().BoolVar(&none, "none", false, "the bank has paid nothing that the farm lacks")
	c.Flags().BoolVar(&more, "more", false, "another file follows, so transfers and payouts still wait")
	return treasurerCommand(c, func(ctx context.Context, f *client.Farm, own *gavelv1.BooksResponse, args []string, asJSON bool) error {
		m := &build.ReconcileAll{Reconcile: build.Reconcile{Recovery: f.Rosters().RecoveryID(f.Cluster()), Done: !more}}
		switch {
		case none == (len(args) == 1):
			return cli.Usage("give either a FILE that lists the bank's completed payouts, or --none")
		case m.Recovery == build.ID{}:
			return cli.Refused(errors.New("there is nothing to reconcile: this command is for a farm after a recovery, and this farm was never recovered"))
		case !none:
			text, err := farmdir.ReadFile(args[0], maxPaidBytes)
			if err != nil {
				return cli.Refused(err)
			}
			accounts, err := booksOf(f).Accounts(ctx)
			if err != nil {
				return err
			}
			if m.Paid, m.Strangers, err = books.LostPayouts(text, f.Cluster(), accounts); err != nil {
				return cli.Usage("%s: %v", args[0], err)
			}
		}
		if err := reconcile(ctx, f, build.Rules(own.Rules), m); err != nil {
			return err
		}
		now, err := booksOf(f).Books(ctx, &gavelv1.BooksRequest{Current: true})
		if err != nil {
			return fmt.Errorf("the payouts are booked, but asking for the debts failed: %w", err)
		}
		term, paid := cli.NewTerminal(c), len(m.Paid)+len(m.Strangers)
		if asJSON {
			return term.JSON(withOverpaid(map[string]any{"paid": paid, "done": m.Done}, now))
		}
		term.Say("payouts that the books now have as paid: %d", paid)
		if sayOverpaid(term, now); m.Done {
			term.Say("transfers and payouts go on")
		}
		return nil
	})
}

// reconcile sends the command that older rules know too, unless the farm has lost accounts.
func reconcile(ctx context.Context, f *client.Farm, rules build.Rules, m *build.ReconcileAll) (err error) {
	const newer = "Under the newest rules that account alone owes the amount: gavel cluster rules newest"
	switch {
	case len(m.Strangers) == 0:
		_, err = f.Do(ctx, build.TypeReconcile, &m.Reconcile)
	case rules.Has(build.RuleOverpaid):
		_, err = f.Do(ctx, build.TypeReconcileAll, m)
	default:
		return cli.Usage("payout %s: the farm has no account %q. %s", m.Strangers[0].Reference, m.Strangers[0].Name, newer)
	}
	if refused, ok := errors.AsType[*api.RefusedError](err); ok && refused.Code == build.CodeFunds {
		err = fmt.Errorf("%w. %s", err, newer)
	}
	if err != nil {
		return cli.NotDone("nothing was booked", err)
	}
	return nil
}

// sayOverpaid names the debts that a recovery has left.
func sayOverpaid(term *cli.Terminal, own *gavelv1.BooksResponse) {
	for _, o := range own.Overpaid {
		term.Say("%s owes %s credits of payout %s, and the bank is short of that much. The next credits of an account of that name repay it",
			cli.Visible(o.Name), escrow.Credits(o.Owed), cli.Visible(o.Reference))
	}
}

// withOverpaid adds those debts to a JSON object, in micro-credits.
func withOverpaid(report map[string]any, own *gavelv1.BooksResponse) map[string]any {
	var list []map[string]any
	for _, o := range own.Overpaid {
		list = append(list, map[string]any{"reference": o.Reference, "account": o.Name, "owed": o.Owed})
		report["overpaid"] = list
	}
	return report
}
