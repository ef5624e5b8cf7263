package market

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/account"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/internal/display/words"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
)

func LeaseCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "lease",
		Short: "reserve a worker for your builds ahead of time",
		Long: `Reserves a worker for your builds ahead of time, in a lease pool.

  gavel pool create ahead --lane lease                  # once, by the admin
  gavel lease bid --pool ahead --first 1 --last 2 --price 5  # for each period
  gavel lease list --pool ahead
  gavel lease sell --pool ahead --price 3               # offer it to others
  gavel lease lend --pool ahead --to alice --periods 2  # by the admin, free

If you hold a lease, your builds need no auction: they go to your worker, which
serves nobody else in this time.

A lease pool sells one slot of a worker in each auction, for up to four periods.
It is a candle auction: everybody sees all bids, and the auction has an ending
period. When this is over, the farm draws the time within it at which the
auction closed. Later bids do not count. Whoever had the best bid at that time
gets the lease, and all others get their credits back.

In a pool with deposits the winner gets its bid back too, when the lease ends.
It pays the worker a rent, which is the least bid of the auction.`,
		Args: cli.Wants(),
		RunE: cli.Action(func(_ context.Context, c *cobra.Command, _ []string) error { return c.Help() }),
	}
	c.AddCommand(leaseBidCommand(), leaseListCommand(), leaseLendCommand(), leaseSellCommand(), leaseBuyCommand(), withdrawCommand("lease", build.LaneLease))
	return c
}

func leaseBidCommand() *cobra.Command {
	var pool string
	var price, value, limit cli.Credits
	var number uint64
	first, last := uint8(1), uint8(1)
	c := connect.Command(&cobra.Command{
		Use:   "bid --pool P --first N --last M --price CREDITS",
		Short: "bid for a worker's slot, for some periods",
		Long: `Bids for a slot of a worker in a lease pool, for the periods N to M. You offer
CREDITS for each period.

  gavel pool create ahead --lane lease  # once, by the admin
  gavel lease bid --pool ahead --first 1 --last 2 --price 5

The first bid starts an auction. The whole amount is reserved until the closing
time is drawn. Your bid must be at least 5 % above the best bid for exactly the
same periods. If you are winning some periods already, the new ones must overlap
them or be next to them. gavel pool show P --wait prints who has won.

If you say what a period is worth to you, gavel finds the bid that pays most on
average: the best bid so far, and a share of that value. A higher bid leads
earlier, and so is likelier to count. It raises the best bid even if that is
yours. If the farm refuses the bid as too low, it names the least --price.

  gavel lease bid --pool ahead --first 1 --last 2 --value 20

With --up-to, gavel stays until the auction is over. Whenever you are outbid, it
makes the lowest bid that leads, up to your limit. It begins with --price if you
give that. Each of your bids stays reserved until the close, and an auction
takes 32 of them. The exit status is 0 if you win the periods and 1 if not.

  gavel lease bid --pool ahead --first 1 --last 2 --up-to 20

In a pool with deposits a bid reserves the rent too.`,
		Args: cli.Wants(),
	}, connect.Requester, "print the pool as JSON; with --up-to, how the auction ended", func(ctx context.Context, call *connect.Call) error {
		switch {
		case !limit.Given && price.Given == value.Given:
			return cli.Usage("the price per lease period is missing: give --price for a fixed bid, --value to let gavel choose the price, or --up-to to keep bidding")
		case limit.Given && value.Given:
			return cli.Usage("--value and --up-to cannot be used together")
		case limit.Given && limit.Value < max(1, price.Value):
			return cli.Usage("--up-to %s: want more than 0, and at least --price", limit.Value)
		}
		if last < first {
			return cli.Usage("--last %d comes before --first %d", last, first)
		}
		f, v, err := lanePool(ctx, call, pool, build.LaneLease)
		if err != nil {
			return err
		}
		if value.Given {
			if price.Value, err = v.bidFor(value.Value, first, last); err != nil {
				return cli.Refused(err)
			}
		}
		m := &build.LeaseBid{Pool: v.rules.Name, Auction: number, First: first, Last: last, PerPeriod: price.Value}
		if limit.Given {
			return rebid(ctx, f, call.Term, v, m, limit.Value, call.JSON)
		}
		if _, err := f.Do(ctx, build.TypeLeaseBid, m); err != nil {
			return cli.NotDone("no bid was made", err)
		}
		call.Term.Say("bid %s a period for %s of pool %s", price.Value, words.PeriodRange(first, last), m.Pool)
		return showPools(ctx, f, call.Term, m.Pool, call.JSON)
	})
	c.Flags().StringVar(&pool, "pool", "", "the lease pool (default: the only one)")
	c.Flags().Var(cli.NumberOf(&first, 1, auction.MaxPeriods), "first", "the first period")
	c.Flags().Var(cli.NumberOf(&last, 1, auction.MaxPeriods), "last", "the last period")
	c.Flags().Var(&price, "price", "credits for each period")
	c.Flags().Var(&value, "value", "what a period is worth to you; gavel finds the price")
	c.Flags().Var(&limit, "up-to", "bid again whenever you are outbid, at most so much for each period")
	c.Flags().Uint64Var(&number, "auction", 0, "the number of the auction (default: the one that takes bids now)")
	return c
}

// lanePool connects, and returns the pool with this name, or the only pool of a lane if name
// is empty.
func lanePool(ctx context.Context, call *connect.Call, name string, lane build.Lane) (*client.Farm, *PoolView, error) {
	f, err := call.Connect(ctx)
	if err != nil {
		return nil, nil, err
	}
	views, err := ReadPools(ctx, f, name)
	if err != nil {
		return nil, nil, err
	}
	var found []*PoolView
	for _, v := range views {
		if v.rules.Lane == lane {
			found = append(found, v)
		}
	}
	if len(found) == 1 {
		return f, found[0], nil
	}
	switch {
	case name != "":
		err = cli.Refused(fmt.Errorf("pool %s has lane %s, but this command is for pools with lane %s (gavel pool list shows all pools)", name, views[0].rules.Lane, lane))
	case len(found) == 0:
		err = cli.Refused(fmt.Errorf("the farm has no pool with lane %s: its admin can make one with gavel pool create NAME --lane %s", lane, lane))
	default:
		err = cli.Refused(fmt.Errorf("the farm has %d pools with lane %s: name one with --pool (gavel pool list shows all pools)", len(found), lane))
	}
	return nil, nil, err
}

func leaseListCommand() *cobra.Command {
	var pool string
	c := connect.Command(&cobra.Command{
		Use:   "list",
		Short: "show auctions and leases",
		Long: `Shows the auctions and leases of a lease pool.

  gavel lease list --pool ahead

You see:
  - the auction that takes bids now, with the best bid for each range of periods
  - the last auction that closed, with all its bids. Bids that came after the
    closing time are marked. That time was drawn afterwards
  - who has which worker, and until when
  - the leases that their holders offer, each with the command that buys it
The time of a bid counts from the auction's first bid.
gavel pool verify computes the closing time again.`,
		Args: cli.Wants(),
	}, connect.Requester, "print JSON, amounts in micro-credits", func(ctx context.Context, call *connect.Call) error {
		_, v, err := lanePool(ctx, call, pool, build.LaneLease)
		if err != nil {
			return err
		}
		r := v.leases()
		if call.JSON {
			return json.NewEncoder(call.Term.Out).Encode(r)
		}
		r.write(call.Term, v)
		v.writeNext(call.Term)
		return nil
	})
	c.Flags().StringVar(&pool, "pool", "", "the lease pool (default: the only one)")
	return c
}

func leaseLendCommand() *cobra.Command {
	var pool, to string
	periods := uint32(1)
	c := connect.Command(&cobra.Command{
		Use:   "lend --pool P --to ACCOUNT",
		Short: "give a community project a slot, free of charge",
		Long:  "Gives ACCOUNT, free of charge, one of the slots that are kept for community\nprojects. The lease begins now.\n\n  gavel lease lend --pool ahead --to alice --periods 2\n\nThis needs the admin's key, keys/admin in the farm's directory.",
		Args:  cli.Wants(),
	}, connect.Admin, "print the pool as JSON", func(ctx context.Context, call *connect.Call) error {
		if to == "" {
			return cli.Usage("the borrower is missing: give --to ACCOUNT")
		}
		f, v, err := lanePool(ctx, call, pool, build.LaneLease)
		if err != nil {
			return err
		}
		if kept, _ := auction.CommunitySlots(uint64(v.rules.Lease.Slots)); kept == 0 {
			return cli.Refused(fmt.Errorf("nothing was lent: pool %s has no slot for community projects. These projects get a fifth of a pool's slots, rounded down, and this pool has only %d", v.rules.Name, v.rules.Lease.Slots))
		}
		id, err := account.Find(ctx, f, to, "nothing was lent")
		if err != nil {
			return err
		}
		if _, err := f.Do(ctx, build.TypeCommunity, &build.Lend{Pool: v.rules.Name, Holder: id, Periods: periods}); err != nil {
			return cli.NotDone("nothing was lent", err)
		}
		return showPools(ctx, f, call.Term, v.rules.Name, call.JSON)
	})
	c.Flags().StringVar(&pool, "pool", "", "the lease pool (default: the only one)")
	c.Flags().StringVar(&to, "to", "", "the requester's `ACCOUNT`, by name")
	c.Flags().Var(cli.NumberOf(&periods, 1, auction.MaxPeriods), "periods", "how many periods the lease lasts")
	return c
}
