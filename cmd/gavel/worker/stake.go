package worker

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/cmd/gavel/market"
	"gavel/internal/display/words"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

func stakeCommand() *cobra.Command {
	return connect.Command(&cobra.Command{
		Use:   "stake NAME CREDITS",
		Short: "raise a worker's stake to an amount, or take back an unstake",
		Long: `Raises a worker's stake to CREDITS. It first takes back what gavel worker unstake
has withdrawn and the farm has not paid out yet. The rest comes from the credits
that the worker's account has available.

A build's stake grows with its declared size. In a spot pool a minute of one core
needs about 10 credits, and a command's first build about 25. A worker gets only
the builds whose stake it has, and each running build locks that much of it.

A worker needs stake for every pool with prices. So a worker of a private pool
takes part in a priced pool that shares it only after this command:

  gavel account mint worker-3 500 --farm farm  # with a treasurer: deposit
  gavel worker stake worker-3 500 --farm farm

This needs the worker's key, as gavel worker drain does. gavel worker unstake
withdraws the stake.`,
		Args: cli.Wants("NAME", "CREDITS"),
	}, workerRole, connect.NoJSON, func(ctx context.Context, call *connect.Call) error {
		var amount cli.Credits
		if err := amount.Set(call.Args[1]); err != nil {
			return cli.Usage("CREDITS: %v", err)
		}
		if amount.Value <= 0 || amount.Value > client.MaxAmount {
			return cli.Usage("a stake of %s credits: want more than 0 and at most %s", amount.Value, client.MaxAmount)
		}
		return restake(ctx, call, amount.Value, escrow.MaxCredits)
	})
}

func unstakeCommand() *cobra.Command {
	var keep cli.Credits
	c := connect.Command(&cobra.Command{
		Use:   "unstake NAME",
		Short: "withdraw a worker's stake, or a part of it",
		Long: `Withdraws a worker's stake, or all but --keep credits of it. The credits are
available 48 hours later, because fines may still come. A stake that was lent
goes back to its sponsor. Run the command again to see how long it takes.
The hours count only while the farm runs. A crash of its leading coordinator
can add up to two hours. Until the credits are available, gavel worker stake
takes the withdrawal back, and the stake counts again at once.

  gavel worker unstake worker-3 --keep 100 --farm farm

This needs the worker's key, as gavel worker drain does.`,
		Args: cli.Wants("NAME"),
	}, workerRole, connect.NoJSON, func(ctx context.Context, call *connect.Call) error {
		return restake(ctx, call, 0, keep.Value)
	})
	c.Flags().Var(&keep, "keep", "the stake that stays, in credits")
	return c
}

// restake moves a worker's stake into the range from `least` to `maximum`, by the smallest possible change. So repeating
// the command moves no further credits.
func restake(ctx context.Context, call *connect.Call, least, maximum escrow.Credits) error {
	term, name := call.Term, call.Args[0]
	f, _, err := connectWorker(ctx, call)
	if err != nil {
		return err
	}
	own, err := ownBooks(ctx, f)
	if err != nil {
		return err
	}
	info, err := f.Info(ctx)
	if err != nil {
		return cli.NotDone("nothing was changed", err)
	}
	takesBack := build.Rules(info.Rules).Has(build.RuleUnstakeTakenBack)
	stake, withdrawn := escrow.Credits(own.Stake), escrow.Credits(own.Unbonding)
	usable := escrow.Credits(own.Available)
	if takesBack {
		usable += withdrawn
	}
	switch more := min(max(stake, least), maximum) - stake; {
	case more > usable:
		return tooFewCredits(name, own, more, takesBack)
	case -more > escrow.Credits(own.FreeStake):
		return cli.Refused(fmt.Errorf("%s has %s credits of stake locked by builds and open offers: nothing was changed. Use --keep %[2]s or more, or run gavel worker drain %[1]s first", name, escrow.Credits(own.Stake-own.FreeStake)))
	case more != 0:
		if more < 0 {
			id, err := f.Account(ctx)
			if err != nil {
				return cli.NotDone("nothing was changed", err)
			}
			market.WarnOfDeparture(ctx, f, term, name, build.Departure{Worker: id, Unstaked: -more})
		}
		if _, err := f.Do(ctx, build.TypeStake, &build.Stake{Amount: more}); err != nil {
			return cli.NotDone("nothing was changed", err)
		}
		if own, err = ownBooks(ctx, f); err != nil {
			return err
		}
		if back := min(more, withdrawn); takesBack && back > 0 {
			term.Say("%s credits that were being withdrawn are stake again", back)
		}
	}
	term.Say("%s has a stake of %s credits", name, escrow.Credits(own.Stake))
	if own.Unbonding > 0 {
		left := (time.Duration(own.UnbondingMillis) * time.Millisecond).Round(time.Minute)
		term.Say("%s credits are being withdrawn, and are available in %s", escrow.Credits(own.Unbonding), words.Lasting(max(left, time.Minute)))
		if takesBack {
			term.Say("until then, gavel worker stake %s %s takes the withdrawal back", name, escrow.Credits(own.Stake+own.Unbonding))
		}
	}
	return nil
}

// tooFewCredits returns the refusal for a worker whose account cannot raise the stake by `more`. takesBack says whether
// the farm's rules let a worker take back a withdrawal.
func tooFewCredits(name string, own *gavelv1.BooksResponse, more escrow.Credits, takesBack bool) error {
	has := fmt.Sprintf("%s credits available", escrow.Credits(own.Available))
	cure := "Add credits with gavel account mint, deposit or transfer"
	switch {
	case own.Unbonding == 0:
	case takesBack:
		has += fmt.Sprintf(" and %s that are being withdrawn", escrow.Credits(own.Unbonding))
	default:
		cure += fmt.Sprintf(". A withdrawal can be taken back only after the admin has switched to rules %d (gavel cluster rules)", build.RuleUnstakeTakenBack.Since())
	}
	return cli.Refused(fmt.Errorf("%s has %s, but needs %s for the added stake: nothing was changed. %s", name, has, more, cure))
}

func ownBooks(ctx context.Context, f *client.Farm) (*gavelv1.BooksResponse, error) {
	own, err := gavelv1.NewBooksClient(f.CASConn()).Read(ctx, &gavelv1.BooksRequest{Current: true})
	if err != nil {
		return nil, fmt.Errorf("asking for the worker's stake: %w", refusal.Plain(err))
	}
	return own, nil
}
