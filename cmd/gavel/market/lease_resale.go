package market

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/internal/display/words"
	"gavel/internal/protocol/buildterms"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// offerReport describes an offer to resell a lease or tickets.
type offerReport struct {
	Offer   uint64 `json:"offer"`
	Seller  string `json:"seller"`
	Price   int64  `json:"price"` // of the lease, or of one ticket
	Lease   string `json:"lease,omitempty"`
	Periods uint64 `json:"periods,omitempty"` // that have not ended
	Tickets uint64 `json:"tickets,omitempty"`
	// Rent and Deposit are amounts that are reserved from the buyer's account in addition to the price. Rent is paid for
	// each period, or for each ticket that is drawn.
	Rent    int64 `json:"rent"`
	Deposit int64 `json:"deposit,omitempty"`
}

func (v *PoolView) offers() []offerReport {
	out := []offerReport{}
	for _, o := range v.Market.Resale.Offers {
		r := offerReport{Offer: o.Number, Seller: v.name(o.Seller), Price: int64(o.Price)}
		if x := v.Market.Lease(o.Lease); x != nil {
			r.Lease, r.Periods, r.Rent, r.Deposit = leaseName(x), x.Left(), int64(x.PerPeriod), int64(x.Deposit)
		} else {
			r.Tickets = o.Units
			if v.rules.Lottery.Rule == auction.TicketWinnerPays {
				r.Rent = int64(v.rules.Lottery.Price)
			}
		}
		out = append(out, r)
	}
	return out
}

// writeOffers shows each offer with the command that buys exactly what is shown.
func writeOffers(term *cli.Terminal, pool string, offers []offerReport) {
	for _, o := range offers {
		price, rent := escrow.Credits(o.Price), escrow.Credits(o.Rent)
		if o.Lease != "" {
			term.Print("  offer %d: %s sells lease %s for %s. It has %s left, and the buyer takes over %s", o.Offer, o.Seller, o.Lease, price, words.Count(o.Periods, "period"), leaseCosts(rent, escrow.Credits(o.Deposit)))
			term.Print("    gavel lease buy %d --price %s --periods %d --pool %s", o.Offer, price, o.Periods, pool)
			continue
		}
		drawn := ""
		if rent > 0 {
			drawn = fmt.Sprintf(". The buyer also pays %s for each that is drawn", rent)
		}
		term.Print("  offer %d: %s sells %s at %s each%s", o.Offer, o.Seller, words.Count(o.Tickets, "ticket"), price, drawn)
		term.Print("    gavel ticket buy %d --offer %d --price %s --pool %s", min(o.Tickets, MaxTickets), o.Offer, price, pool)
	}
}

// leaseName returns the name by which users refer to an auctioned lease: its auction's number, and the second of farm
// time at which it ends. The name is unique, because a period lasts at least a second.
func leaseName(r *build.Reservation) string { return fmt.Sprintf("%d-%d", r.Auction, r.Until/1000) }

func leaseCosts(rent, deposit escrow.Credits) string {
	if deposit > 0 {
		return fmt.Sprintf("a rent of %s a period and a deposit of %s", rent, deposit)
	}
	return fmt.Sprintf("a rent of %s a period", rent)
}

// trade holds the flags that all resale commands share.
type trade struct {
	lane build.Lane
	pool string
}

// command adds --pool and the connection flags to c, sets run as its implementation, and returns c.
func (t *trade) command(c *cobra.Command, run connect.Run) *cobra.Command {
	c.Flags().StringVar(&t.pool, "pool", "", fmt.Sprintf("the %s pool (default: the only one)", t.lane))
	return connect.Command(c, connect.Requester, "print the pool as JSON", run)
}

// deal is a resale command for the farm, with the message to print once the farm has accepted it.
type deal struct {
	kind    build.Type
	payload wire.Record
	done    string
}

// run reads the pool, calls plan to create a deal, sends the deal, and prints the pool afterwards. notDone is the
// prefix of its error messages.
func (t *trade) run(ctx context.Context, call *connect.Call, notDone string, plan func(v *PoolView, me build.ID) (deal, error)) error {
	f, v, err := lanePool(ctx, call, t.pool, t.lane)
	if err != nil {
		return err
	}
	info, err := f.Info(ctx)
	if err != nil {
		return err
	}
	if !build.Rules(info.Rules).Has(build.RuleResale) {
		return cli.Refused(fmt.Errorf("%s: resale needs rules version %d or newer (see gavel cluster rules)", notDone, build.RuleResale.Since()))
	}
	me, err := f.Account(ctx)
	if err != nil {
		return err
	}
	d, err := plan(v, me)
	if err != nil {
		return cli.Refused(fmt.Errorf("%s: %w", notDone, err))
	}
	if _, err := f.Do(ctx, d.kind, d.payload); err != nil {
		return cli.NotDone(notDone, err)
	}
	call.Term.Say("%s", d.done)
	return showPools(ctx, f, call.Term, v.rules.Name, call.JSON)
}

// checkPrice returns an error if --price is missing or out of range. The flag is required so that a mistyped offer
// number cannot spend credits.
func checkPrice(price cli.Credits) error {
	if !price.Given {
		return cli.Usage("the price is missing: give --price CREDITS")
	}
	return buildterms.CheckAmount("price", price.Value, 0, client.MaxAmount)
}

func parseOffer(text string) (uint64, error) {
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil || n == 0 {
		return 0, cli.Usage("%.40q is not an offer number: gavel lease list and gavel ticket list show the offers", text)
	}
	return n, nil
}

func leaseSellCommand() *cobra.Command {
	t := &trade{lane: build.LaneLease}
	var price cli.Credits
	var name string
	c := t.command(&cobra.Command{
		Use:   "sell --price CREDITS",
		Short: "offer your lease to others",
		Long: `Offers a lease of yours, with all its periods that have not ended.

  gavel lease sell --price 3 --pool ahead
  gavel lease sell --price 3 --lease 7-3600  # if you hold several

The lease stays yours until somebody buys it. Then you get the price, your
deposit, and the rent of all periods that have not ended. The buyer takes over
rent and deposit. So --price 0 lets you out of a lease at no cost.

A new offer of the same lease replaces the old one. A community lease cannot be
sold. gavel lease list shows leases and offers.`,
		Args: cli.Wants(),
	}, func(ctx context.Context, call *connect.Call) error {
		if err := checkPrice(price); err != nil {
			return err
		}
		return t.run(ctx, call, "nothing was offered", func(v *PoolView, me build.ID) (deal, error) {
			r, err := v.leaseOf(me, name)
			if err != nil {
				return deal{}, err
			}
			return deal{build.TypeOffer, &build.MakeOffer{Pool: v.rules.Name, Lease: r.Key(), Price: price.Value}, fmt.Sprintf("offered lease %s for %s credits", leaseName(r), price.Value)}, nil
		})
	})
	c.Flags().Var(&price, "price", "what the buyer pays you for the whole lease")
	c.Flags().StringVar(&name, "lease", "", "the lease's `NAME` in gavel lease list (default: your only one)")
	return c
}

// leaseOf finds a holder's auctioned lease by its name, or its only one if name is empty.
func (v *PoolView) leaseOf(holder build.ID, name string) (*build.Reservation, error) {
	found := slices.DeleteFunc(slices.Clone(v.Market.Leases), func(r build.Reservation) bool {
		return r.Holder != holder || r.Community || name != "" && leaseName(&r) != name
	})
	switch {
	case len(found) == 1:
		return &found[0], nil
	case len(found) > 1:
		return nil, fmt.Errorf("you hold %d leases of pool %s: name one with --lease, such as %s", len(found), v.rules.Name, leaseName(&found[0]))
	case name != "":
		return nil, fmt.Errorf("you hold no lease %.40q in pool %s (gavel lease list shows all leases)", name, v.rules.Name)
	}
	return nil, fmt.Errorf("you hold no lease of pool %s that can be sold. Community leases cannot be sold", v.rules.Name)
}

func leaseBuyCommand() *cobra.Command {
	t := &trade{lane: build.LaneLease}
	var price cli.Credits
	var periods uint8
	c := t.command(&cobra.Command{
		Use:   "buy OFFER --price CREDITS",
		Short: "buy a lease that its holder offers",
		Long: `Buys the lease of an offer that gavel lease list shows.

  gavel lease buy 4 --price 3 --pool ahead

You pay the price to the seller, and you take over the lease's deposit and the
rent of all periods that have not ended. A period that runs counts in full.

Nothing is bought if the price or the number of periods is not what you name.
Without --periods you ask for all that the lease had when it was offered.`,
		Args: cli.Wants("OFFER"),
	}, func(ctx context.Context, call *connect.Call) error {
		number, err := parseOffer(call.Args[0])
		if err = cmp.Or(err, checkPrice(price)); err != nil {
			return err
		}
		return t.run(ctx, call, "nothing was bought", func(v *PoolView, _ build.ID) (deal, error) {
			m := &build.TakeOffer{Pool: v.rules.Name, Offer: number, Units: uint64(periods), Price: price.Value}
			for _, o := range v.Market.Resale.Offers {
				if r := v.Market.Lease(o.Lease); o.Number == number && r != nil && periods == 0 {
					m.Units = o.Units
					if r.Left() != o.Units {
						return deal{}, fmt.Errorf("offer %d was for %s, but the lease has only %d left: give --periods %[3]d to buy the rest", number, words.Count(o.Units, "period"), r.Left())
					}
				}
			}
			return deal{build.TypeTakeOffer, m, fmt.Sprintf("bought a lease of %s for %s credits", words.Count(m.Units, "period"), m.Price)}, nil
		})
	})
	c.Flags().Var(&price, "price", "the offer's price")
	c.Flags().Var(cli.NumberOf(&periods, 1, auction.MaxPeriods), "periods", "how many periods the lease has left (default: as many as when it was offered)")
	c.Flags().Lookup("periods").DefValue = ""
	return c
}

func ticketSellCommand() *cobra.Command {
	t := &trade{lane: build.LaneLottery}
	var price cli.Credits
	c := t.command(&cobra.Command{
		Use:   "sell N --price CREDITS",
		Short: "offer your tickets to others",
		Long: `Offers N of your tickets, at CREDITS for each. Others may buy some or all.

  gavel ticket sell 3 --price 0.4 --pool free

The tickets stay yours until somebody buys them, and are drawn for your builds.
The offer shrinks if you have fewer left than it names. In a winner-pays pool
you get back what is reserved for a ticket, and the buyer takes that over.

A new offer replaces your old one. gavel ticket list shows all offers.`,
		Args: cli.Wants("N"),
	}, func(ctx context.Context, call *connect.Call) error {
		n, err := strconv.ParseUint(call.Args[0], 10, 64)
		if err != nil || n < 1 {
			return cli.Usage("%.40q is not a number of tickets: want 1 or more", call.Args[0])
		}
		if err := checkPrice(price); err != nil {
			return err
		}
		return t.run(ctx, call, "nothing was offered", func(v *PoolView, _ build.ID) (deal, error) {
			return deal{build.TypeOffer, &build.MakeOffer{Pool: v.rules.Name, Units: n, Price: price.Value}, fmt.Sprintf("offered %s at %s credits each", words.Count(n, "ticket"), price.Value)}, nil
		})
	})
	c.Flags().Var(&price, "price", "what a buyer pays you for each ticket")
	return c
}

// buyTickets buys tickets of an offer.
func (t *trade) buyTickets(ctx context.Context, call *connect.Call, n uint64, offer string, price cli.Credits) error {
	number, err := parseOffer(offer)
	if err = cmp.Or(err, checkPrice(price)); err != nil {
		return err
	}
	return t.run(ctx, call, "no ticket was bought", func(v *PoolView, _ build.ID) (deal, error) {
		m := &build.TakeOffer{Pool: v.rules.Name, Offer: number, Units: n, Price: price.Value}
		return deal{build.TypeTakeOffer, m, fmt.Sprintf("bought %s of offer %d at %s credits each", words.Count(n, "ticket"), number, m.Price)}, nil
	})
}

// withdrawCommand returns the subcommand withdraw for gavel lease or gavel ticket. group is "lease" or "ticket".
func withdrawCommand(group string, lane build.Lane) *cobra.Command {
	t := &trade{lane: lane}
	return t.command(&cobra.Command{
		Use:   "withdraw OFFER",
		Short: "withdraw an offer of yours",
		Long:  fmt.Sprintf("Withdraws an offer that you made with gavel %s sell. gavel %[1]s list shows\nits number.\n\n  gavel %[1]s withdraw 4", group),
		Args:  cli.Wants("OFFER"),
	}, func(ctx context.Context, call *connect.Call) error {
		number, err := parseOffer(call.Args[0])
		if err != nil {
			return err
		}
		return t.run(ctx, call, "nothing was withdrawn", func(v *PoolView, _ build.ID) (deal, error) {
			return deal{build.TypeWithdrawOffer, &build.WithdrawOffer{Pool: v.rules.Name, Offer: number}, fmt.Sprintf("withdrew offer %d", number)}, nil
		})
	})
}
