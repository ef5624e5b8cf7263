package account

import (
	"context"
	"errors"
	"fmt"

	"gavel/api"
	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// This file deals with payouts that a farm has forgotten. A payout turns credits into money. If a farm is recovered
// from a backup, it can lose the record of a payout, and the account then has both the money and the credits.
//
// The package reports such payouts to the farm, and prints the resulting debts. The farm decides which account owes how
// much.

// bookOverpaid tells the farm about payouts that were paid but that a recovery has lost from its history.
//
// It normally sends the command Reconcile, which older versions of the farm's rules accept too. If m has payouts to
// accounts that the farm has lost as well, it sends ReconcileAll, which needs newer rules.
func bookOverpaid(ctx context.Context, f *client.Farm, rules build.Rules, m *build.ReconcileAll) (err error) {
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

// sayOverpaid prints the debts that accounts have from payouts lost in a recovery.
func sayOverpaid(term *cli.Terminal, own *gavelv1.BooksResponse) {
	for _, o := range own.Overpaid {
		term.Say("%s owes %s credits of payout %s, and the bank is short of that much. Its next credits repay it",
			cli.Visible(o.Name), escrow.Credits(o.Owed), cli.Visible(o.Reference))
	}
}

// addOverpaid adds the debts from lost payouts to a JSON object, in micro-credits, and returns the object.
func addOverpaid(report map[string]any, own *gavelv1.BooksResponse) map[string]any {
	var list []map[string]any
	for _, o := range own.Overpaid {
		list = append(list, map[string]any{"reference": o.Reference, "account": o.Name, "owed": o.Owed})
		report["overpaid"] = list
	}
	return report
}
