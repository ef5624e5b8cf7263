package market

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/internal/connect"
	"gavel/internal/protocol/sizing"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

func poolSetCommand() *cobra.Command {
	var m build.SetPool
	prices := []struct {
		flag, usage string
		low, high   escrow.Credits
		into        *escrow.Credits
		amount      cli.Credits
	}{
		{flag: "auctioneer-fee", usage: "spot, batch: what a build pays its auctioneer", high: maxFee, into: &m.Prices.AuctioneerFee},
		{flag: "validator-fee", usage: "spot, batch: what a build pays each validator", high: maxFee, into: &m.Prices.ValidatorFee},
		{flag: "upload-fee", usage: "spot, batch: what a validator earns that uploads in place of the builder", high: maxFee, into: &m.Prices.UploadFee},
		{flag: "validator-rate", usage: "rate: what validators earn for a core-second; a worker that asks more gets no work", low: 1, high: maxRate, into: &m.Prices.ValidatorRate},
	}
	c := connect.Command(&cobra.Command{
		Use:   "set NAME",
		Short: "change a pool's fees, close it, or make it the default",
		Long: `Changes a pool for later builds. This needs the admin's key.

  gavel pool set default --validator-fee 0.1 --upload-fee 0.1
  gavel pool set rate --validator-rate 0.03 --default
  gavel pool set burst --close

Builds that are under way keep their fees, and finish in a closed pool too.
A token is refused while a fee is higher than it was when the token was made.
Pools with leases or tickets keep their fees, and cannot be closed.`,
		Args: cli.Wants("NAME"),
	}, connect.Admin, "print the pool as JSON", func(ctx context.Context, call *connect.Call) error {
		m.Name = call.Args[0]
		priced := false
		for _, p := range prices {
			if err := client.CheckAmount(p.flag, p.amount.Value, p.low, p.high); err != nil && p.amount.Given {
				return err
			}
			priced = priced || p.amount.Given
		}
		switch err := cli.CheckName("a pool", m.Name); {
		case err != nil:
			return err
		case m.Close && (m.Open || m.Default):
			return cli.Usage("--close cannot be used with --open or --default")
		case !priced && !m.Close && !m.Open && !m.Default:
			return cli.Usage("nothing to change: give a fee, --validator-rate, --close, --open or --default")
		}
		farm, err := call.Connect(ctx)
		if err != nil {
			return err
		}
		info, err := farm.Info(ctx)
		if err != nil {
			return err
		}
		if !build.Rules(info.Rules).Has(build.RulePoolsChange) {
			return cli.Refused(fmt.Errorf("nothing was changed: pools can change since rules %d, but the farm has rules %d. The admin can switch with gavel cluster rules newest", build.RulePoolsChange.Since(), info.Rules))
		}
		views, err := ReadPools(ctx, farm, m.Name)
		if err != nil {
			return err
		}
		pool := &views[0].rules
		if priced {
			m.Prices = sizing.Params(info).Prices(pool)
		}
		for _, p := range prices {
			if p.amount.Given {
				*p.into = p.amount.Value
				if err := checkLane(p.flag, pool.Lane); err != nil {
					return err
				}
			}
		}
		if _, err := farm.Do(ctx, build.TypeSetPool, &m); err != nil {
			return cli.NotDone("nothing was changed", err)
		}
		return showPools(ctx, farm, call.Term, m.Name, call.JSON)
	})
	for i := range prices {
		c.Flags().Var(&prices[i].amount, prices[i].flag, prices[i].usage)
		c.Flags().Lookup(prices[i].flag).DefValue = "0"
	}
	c.Flags().BoolVar(&m.Close, "close", false, "take no new builds")
	c.Flags().BoolVar(&m.Open, "open", false, "take builds again")
	c.Flags().BoolVar(&m.Default, "default", false, "send builds here that name no pool")
	return c
}
