package market

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/cmd/gavel/ui"
	"gavel/internal/display"
	"gavel/internal/display/words"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

func PoolCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "pool",
		Short: "make and show pools of workers",
		Long: `Makes and shows pools. A pool is a group of workers with a rule, its lane, that
says which worker gets which build.

  gavel pool list
  gavel pool create burst --lane batch --pricing vcg --reserve 2 --epoch 10s
  gavel pool set burst --validator-fee 0.1
  gavel pool show burst
  gavel pool verify burst  # compute its draws and prices again
  gavel pool show burst --case 0 | gavel lab clear --check -

The lanes:
  spot     workers send a sealed bid for each build, and the lowest rate wins.
           Every run is paid for its time. The builder gets the second price,
           and the pay for the validations that it gives up
  rate     as spot, but workers seal one rate for many builds, and the cheapest
           free worker builds
  house    a private pool: machines of one owner, without bids and prices
  batch    workers send sealed asks ahead; many builds get their prices together
           when an epoch ends
  lease    sealed bids of a price for each build; you can also reserve workers
           ahead of time (gavel lease)
  lottery  builds need a ticket, and tickets are drawn at random (gavel ticket)`,
		Args: cli.Wants(),
		RunE: cli.Action(func(_ context.Context, c *cobra.Command, _ []string) error { return c.Help() }),
	}
	c.AddCommand(poolCreateCommand(), poolSetCommand(), poolListCommand(), poolShowCommand(), poolVerifyCommand())
	return c
}

// PoolView is a pool's state as the farm reports it, with its rules and its market decoded.
type PoolView struct {
	*gavelv1.PoolView
	rules  build.Pool
	Market build.Market
	now    int64
	// justMade is true if the running command has just created the pool.
	justMade bool
}

// name returns an account's name, or the beginning of its id if the market does not know the
// name.
func (v *PoolView) name(id build.ID) string {
	text := hex.EncodeToString(id[:])
	if n := v.Names[text]; n != "" {
		return n
	}
	return text[:12]
}

// settings describes what the admin has set for the pool.
func (v *PoolView) settings() []string {
	lines := append(display.SpotRate(&v.rules, escrow.Credits(v.Pool.GetSpotRate())), display.Settings(&v.rules)...)
	if v.IsDefault {
		lines = append(lines, "the default pool")
	}
	if v.Pool.Closed {
		lines = append(lines, "closed: it takes no new builds")
	}
	return lines
}

// ReadPools returns one pool, or all pools if name is empty.
func ReadPools(ctx context.Context, f *client.Farm, name string) ([]*PoolView, error) {
	return readPools(ctx, f, name, false)
}

// readPools implements ReadPools. If slotsWanted is true, it also asks how many builds each pool could run at once if
// it had enough workers. That is slower, because the coordinator must wait for answers from all other coordinators.
func readPools(ctx context.Context, f *client.Farm, name string, slotsWanted bool) ([]*PoolView, error) {
	answer, err := f.Farm().Pools(ctx, &gavelv1.PoolsRequest{Name: name, ReadsRules: uint32(build.NewestRules), SlotsWanted: slotsWanted})
	if err != nil {
		return nil, fmt.Errorf("asking for pools: %w", refusal.Plain(err))
	}
	if name != "" && len(answer.Pools) == 0 {
		return nil, cli.Refused(fmt.Errorf("there is no pool %q: gavel pool list shows all pools", name))
	}
	var out []*PoolView
	for _, p := range answer.Pools {
		v := &PoolView{PoolView: p, now: answer.FarmMillis}
		if err := wire.Decode(p.Rules, &v.rules); err != nil {
			return nil, fmt.Errorf("reading the rules of pool %s: %w", p.Pool.Name, err)
		}
		if err := wire.Decode(p.Market, &v.Market); err != nil {
			return nil, fmt.Errorf("reading the market of pool %s: %w", p.Pool.Name, err)
		}
		out = append(out, v)
	}
	return out, nil
}

func poolListCommand() *cobra.Command {
	return connect.Command(&cobra.Command{
		Use:   "list",
		Short: "show all pools",
		Long: `Shows all pools: the lane, how many workers and independent operators or machines
serve the pool now, the pool whose workers it shares, and its rules.

  gavel pool list --json

gavel submit --pool NAME sends a build to one of them. Without --pool it goes to
the default pool.`,
		Args: cli.Wants(),
	}, connect.Requester, "print JSON, amounts in micro-credits", connect.First(func(ctx context.Context, f *client.Farm, call *connect.Call) error {
		views, err := readPools(ctx, f, "", call.JSON)
		if err != nil {
			return err
		}
		if call.JSON {
			list := []*poolReport{}
			for _, v := range views {
				list = append(list, v.report())
			}
			return json.NewEncoder(call.Term.Out).Encode(list)
		}
		t := ui.NewTable("pool", "lane", "workers", "independent", "shares", "rules")
		for _, v := range views {
			t.Row(v.Pool.Name, v.Pool.Lane, v.Pool.Workers, words.Count(v.Pool.Domains, v.Pool.Domain), v.Pool.Shares, strings.Join(append([]string{v.sentence()}, v.settings()...), "; "))
		}
		return t.Print(call.Term)
	}))
}

func poolShowCommand() *cobra.Command {
	var lot int
	var wait bool
	c := connect.Command(&cobra.Command{
		Use:   "show NAME",
		Short: "show a pool's rules, market and price index",
		Long: `Shows a pool: its rules, the state of its market, and its price index (best
bids, prices paid, tickets, leases).

  gavel pool show burst
  gavel pool show burst --wait
  gavel pool show burst --case 0 | gavel lab clear --check -

--wait first waits for the outcome of the epoch, lease auction or draw of
tickets that is under way. If none is under way, it shows the pool at once.

If you doubt a price of a batch pool, you can compute it again, as in the third
line. --case LOT prints a lot of the last epoch that was cleared, in the format
of gavel lab clear: the asks with the capacity that was left for this lot, in
the order in which equal prices are served, and the result.`,
		Args: cli.Wants("NAME"),
	}, connect.Requester, "print JSON, amounts in micro-credits", func(ctx context.Context, call *connect.Call) error {
		if lot < 0 {
			return cli.Usage("--case %d: lots are numbered from 0", lot)
		}
		f, err := call.Connect(ctx)
		if err != nil {
			return err
		}
		if wait {
			if err := awaitOutcome(ctx, farmAuction{f, call.Args[0]}, call.Term); err != nil {
				return err
			}
		}
		if !call.Command.Flags().Changed("case") {
			return showPools(ctx, f, call.Term, call.Args[0], call.JSON)
		}
		views, err := readPools(ctx, f, call.Args[0], call.JSON)
		if err != nil {
			return err
		}
		one, err := views[0].lotCase(lot)
		if err != nil {
			return err
		}
		e := json.NewEncoder(call.Term.Out)
		e.SetIndent("", " ")
		return e.Encode(one)
	})
	c.Flags().BoolVar(&wait, "wait", false, "first wait for the outcome of the epoch, auction or draw that is under way")
	c.Flags().IntVar(&lot, "case", 0, "print lot number `LOT` of the last cleared epoch as a case; the first is 0")
	return c
}

func showPools(ctx context.Context, f *client.Farm, term *cli.Terminal, name string, asJSON bool) error {
	views, err := ReadPools(ctx, f, name)
	if err != nil {
		return err
	}
	return views[0].show(term, asJSON)
}

func (v *PoolView) show(term *cli.Terminal, asJSON bool) error {
	r := v.report()
	if asJSON {
		return json.NewEncoder(term.Out).Encode(r)
	}
	r.write(term, v)
	return nil
}
