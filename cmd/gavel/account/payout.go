package account

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/cmd/gavel/ui"
	"gavel/internal/base/shortid"
	"gavel/internal/money/payments"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

func payoutCommand() *cobra.Command {
	var s spending
	c := connect.Subcommand(&cobra.Command{
		Use:   "payout AMOUNT",
		Short: "ask for an account's credits as money",
		Long: `Asks the farm's treasurer to pay out available credits. AMOUNT is in credits,
such as 12.5, or all. The credits are held until the account owes no fines and
the builds that it works on now have settled. Then the treasurer's bank pays
them, or they return to the account.

  gavel account payout all
  gavel account payout list

The log is public, so a payout names no bank details. Tell them to the treasurer
before the first one. gavel worker unstake makes a stake available.` + ofOwner + ofRepetition,
		Args: cli.Wants("AMOUNT"),
	}, connect.Requester, func(ctx context.Context, call *connect.Call) error {
		return s.spend(ctx, call, "", call.Args[0])
	})
	s.flags(c)
	c.AddCommand(payoutListCommand(), payoutCancelCommand())
	return c
}

func payoutListCommand() *cobra.Command {
	var o owner
	c := connect.Subcommand(&cobra.Command{
		Use:   "list",
		Short: "show an account's payouts",
		Long: `Shows an account's last 8 payouts, and why one waits. A payout is held, then sent
to the bank, and at last paid or returned. gavel statement has all that were paid.

  gavel account payout list --farm gavel-worker` + ofOwner,
		Args: cli.Wants(),
	}, connect.Requester, func(ctx context.Context, call *connect.Call) error {
		return o.withBooks(ctx, call, func(_ *client.Farm, own *gavelv1.BooksResponse) error {
			return writePayouts(call.Term, own, call.JSON)
		})
	})
	o.flags(c)
	return c
}

func payoutCancelCommand() *cobra.Command {
	var o owner
	c := connect.Subcommand(&cobra.Command{
		Use:   "cancel PAYOUT",
		Short: "take back a payout that was not sent to the bank",
		Long: `Takes back a payout that is still held, and makes its credits available. PAYOUT is
its reference, or the beginning of that.

  gavel account payout cancel gv3fa85f64 --farm gavel-worker` + ofOwner,
		Args: cli.Wants("PAYOUT"),
	}, connect.Requester, func(ctx context.Context, call *connect.Call) error {
		return o.withBooks(ctx, call, func(f *client.Farm, own *gavelv1.BooksResponse) error {
			return stepPayout(ctx, call.Term, f, own, call.Args[0], build.PayoutCancelled, call.JSON)
		})
	})
	o.flags(c)
	return c
}

// payoutReport is a payout as JSON, in micro-credits.
type payoutReport struct {
	Reference string    `json:"reference"`
	Account   string    `json:"account"`
	Number    uint64    `json:"number"`
	Amount    int64     `json:"amount"`
	State     string    `json:"state"`
	Waits     string    `json:"waits,omitempty"`
	Asked     time.Time `json:"asked"`
}

func reportPayout(p *gavelv1.Payout) payoutReport {
	return payoutReport{p.Reference, p.Name, p.Number, p.Amount, p.State, p.Waits, time.UnixMilli(p.WallMillis).UTC().Truncate(time.Second)}
}

func writePayouts(term *cli.Terminal, own *gavelv1.BooksResponse, asJSON bool) error {
	list := []payoutReport{}
	for _, p := range own.Payouts {
		list = append(list, reportPayout(p))
	}
	slices.SortStableFunc(list, func(a, b payoutReport) int { return a.Asked.Compare(b.Asked) })
	if asJSON {
		return term.JSON(addOverpaid(map[string]any{"treasurer": own.TreasurerName, "payouts": list}, own))
	}
	defer sayOverpaid(term, own)
	if len(list) == 0 {
		term.Say("there are no payouts to show")
		return nil
	}
	t := ui.NewTable("payout", "account", "credits", "asked", "state")
	for _, p := range list {
		if p.Waits != "" {
			p.State += ": " + p.Waits
		}
		t.Row(p.Reference, p.Account, escrow.Credits(p.Amount), ui.Cell{Text: p.Asked.Format(time.RFC3339), Shown: ui.Age(p.Asked) + " ago"}, p.State)
	}
	if err := t.Print(term); err != nil {
		return err
	}
	if list[len(list)-1].State == build.PayoutReturned.String() {
		term.Say("a returned payout was not paid, and its credits are back in the account. The treasurer may not know where to pay you: tell her, then ask again with gavel account payout")
	}
	return nil
}

// leastReference is the minimum number of characters that must be given of a payout's reference.
const leastReference = 6

// stepPayout sets the state of one payout, such as to "sent". The argument `own` lists the open payouts. stepPayout
// selects the one whose reference begins with `name`, and returns an error unless there is exactly one.
func stepPayout(ctx context.Context, term *cli.Terminal, f *client.Farm, own *gavelv1.BooksResponse, name string, to build.PayoutState, asJSON bool) error {
	found := slices.DeleteFunc(own.Payouts, func(p *gavelv1.Payout) bool { return !strings.HasPrefix(p.Reference, strings.ToLower(name)) })
	switch {
	case len(name) < leastReference:
		return cli.Usage("%q is too short to identify a payout: give the whole reference", name)
	case len(found) > 1:
		var candidates []string
		for _, p := range found {
			candidates = append(candidates, fmt.Sprintf("%s  %s to %s", p.Reference, escrow.Credits(p.Amount), p.Name))
		}
		return cli.Refused(shortid.Ambiguous("payouts", name, candidates))
	case len(found) == 0:
		return cli.Refused(fmt.Errorf("%s has no open payout %q: nothing was changed. It may have ended already; gavel account payout list shows the open ones", own.Name, name))
	}
	p := found[0]
	if to == build.PayoutSent && p.State == to.String() {
		return cli.Refused(fmt.Errorf("payout %s is already marked as sent: check with the bank that it is unpaid before you pay it", p.Reference))
	}
	if err := payments.Step(ctx, booksOf(f), p, to); err != nil {
		return notRepeated("nothing was changed", err)
	}
	p.State, p.Waits = to.String(), ""
	term.Say("payout %s of %s credits for %s is %s", p.Reference, escrow.Credits(p.Amount), p.Name, p.State)
	if asJSON {
		return term.JSON(reportPayout(p))
	}
	return nil
}
