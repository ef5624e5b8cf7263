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
		Short: "raise a worker's stake to an amount, from its account",
		Long: `Raises a worker's stake to CREDITS, from what its account has available. A worker
needs stake for every pool with prices. So a worker of a private pool takes part
in a priced pool that shares it only after this command:

  gavel account mint worker-3 500 --farm farm  # with a treasurer: deposit
  gavel worker stake worker-3 500 --farm farm

This needs the worker's key, as gavel worker drain does. gavel worker unstake
takes the stake back.`,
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
can add up to two hours.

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
	stake := escrow.Credits(own.Stake)
	switch more := min(max(stake, least), maximum) - stake; {
	case more > escrow.Credits(own.Available):
		return cli.Refused(fmt.Errorf("%s has %s credits available, but needs %s for the added stake: nothing was changed. Add credits with gavel account mint, deposit or transfer", name, escrow.Credits(own.Available), more))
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
	}
	term.Say("%s has a stake of %s credits", name, escrow.Credits(own.Stake))
	if own.Unbonding > 0 {
		left := (time.Duration(own.UnbondingMillis) * time.Millisecond).Round(time.Minute)
		term.Say("%s credits are being withdrawn, and are available in %s", escrow.Credits(own.Unbonding), words.Lasting(max(left, time.Minute)))
	}
	return nil
}

func ownBooks(ctx context.Context, f *client.Farm) (*gavelv1.BooksResponse, error) {
	own, err := gavelv1.NewBooksClient(f.CASConn()).Read(ctx, &gavelv1.BooksRequest{Current: true})
	if err != nil {
		return nil, fmt.Errorf("asking for the worker's stake: %w", refusal.Plain(err))
	}
	return own, nil
}
