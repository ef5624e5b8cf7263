package market

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/internal/display"
	"gavel/internal/display/words"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

func TicketCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "ticket",
		Short: "buy, sell and show lottery tickets",
		Long: `Buys, sells and shows lottery tickets. In a lottery pool a build needs a slot,
and the slots go to tickets that are drawn at random.

  gavel pool create free --lane lottery  # once, by the admin
  gavel ticket buy 3 --pool free
  gavel submit --pool free --output app . -- make
  gavel ticket list --pool free
  gavel ticket sell 2 --price 0.4 --pool free

All tickets of a pool cost the same. In an all-pay pool you pay for a ticket
when you buy it, in a winner-pays pool when it is drawn.`,
		Args: cli.Wants(),
		RunE: cli.Action(func(_ context.Context, c *cobra.Command, _ []string) error { return c.Help() }),
	}
	c.AddCommand(ticketBuyCommand(), ticketListCommand(), ticketSellCommand(), withdrawCommand("ticket", build.LaneLottery))
	return c
}

// lotteryReport describes the tickets, draws and resale offers of a lottery pool.
type lotteryReport struct {
	Pool     string            `json:"pool"`
	Sold     uint64            `json:"sold"`     // tickets, ever
	Drawn    uint64            `json:"drawn"`    // of those, each for a slot
	Tickets  map[string]uint64 `json:"tickets"`  // not drawn yet, by owner
	Upcoming []slotReport      `json:"upcoming"` // drawn, in order
	Taken    []slotReport      `json:"taken"`
	Draws    []ticketCase      `json:"draws"` // the last, each as gavel lab clear reads it
	Offers   []offerReport     `json:"offers"`
}

type slotReport struct {
	Slot  uint64 `json:"slot"`
	Draw  uint64 `json:"draw"`
	Owner string `json:"owner"`
	Build string `json:"build,omitempty"`
}

// ticketCase is a draw in the format of gavel lab clear, so that anybody can compute it again.
type ticketCase struct {
	ID      string         `json:"id"`
	Rule    string         `json:"rule"`
	SeedHex string         `json:"seed_hex"`
	Tickets []ownerTickets `json:"tickets"`
	Draws   int            `json:"draws"`
	Expect  struct {
		Owners []string `json:"owners"`
	} `json:"expect"`
}

type ownerTickets struct {
	Owner   string `json:"owner"`
	Key     string `json:"key"` // owners are drawn from in the order of their keys
	Tickets uint64 `json:"tickets"`
	Most    uint64 `json:"most"` // slots it could be drawn for: its builds that waited for one
}

func (v *PoolView) slots(list []build.Slot) []slotReport {
	out := []slotReport{}
	for _, s := range list {
		r := slotReport{Slot: s.Number, Draw: s.Draw, Owner: v.name(s.Owner)}
		if s.Build != (build.ID{}) {
			r.Build = hex.EncodeToString(s.Build[:])
		}
		out = append(out, r)
	}
	return out
}

func (v *PoolView) Lottery() *lotteryReport {
	l := &v.Market.Lottery
	r := &lotteryReport{Pool: v.rules.Name, Sold: l.Sold, Drawn: l.Slots, Tickets: map[string]uint64{}, Upcoming: v.slots(l.Upcoming), Taken: v.slots(l.Taken), Draws: []ticketCase{}, Offers: v.offers()}
	for _, h := range l.Holders {
		r.Tickets[v.name(h.Owner)] = h.Tickets
	}
	for i := range l.Drawn {
		d := &l.Drawn[i]
		seed := sha256.Sum256(d.Sigma[:])
		c := ticketCase{ID: fmt.Sprintf("%s-draw-%d", v.rules.Name, d.Number), Rule: "lottery", SeedHex: hex.EncodeToString(seed[:]), Draws: int(d.Wanted)}
		for _, h := range d.Holdings {
			c.Tickets = append(c.Tickets, ownerTickets{Owner: v.name(h.Owner), Key: hex.EncodeToString(h.Owner[:]), Tickets: h.Tickets, Most: h.Most})
		}
		for _, id := range d.Owners {
			c.Expect.Owners = append(c.Expect.Owners, v.name(id))
		}
		r.Draws = append(r.Draws, c)
	}
	return r
}

func (r *lotteryReport) write(term *cli.Terminal, v *PoolView) {
	if r.Sold == 0 {
		term.Print("  nobody has bought a ticket of pool %s yet", r.Pool)
		return
	}
	term.Print("  %s of pool %s sold, %d drawn. A ticket takes part in draws while a build of its owner waits", words.Count(r.Sold, "ticket"), r.Pool, r.Drawn)
	for _, owner := range wire.SortedKeys(r.Tickets, strings.Compare) {
		term.Print("  %s holds %s", owner, words.Count(r.Tickets[owner], "ticket"))
	}
	for i := range v.Market.Lottery.Drawn {
		d := &v.Market.Lottery.Drawn[i]
		term.Print("  draw %d was among %s. Drawn: %s", d.Number, display.Entrants(d, v.name), display.Winners(d, v.name))
	}
	for _, s := range r.Taken {
		term.Print("  slot %d went to %s (draw %d), build %s", s.Slot, s.Owner, s.Draw, s.Build[:12])
	}
	for _, s := range r.Upcoming {
		term.Print("  slot %d goes to %s (draw %d)", s.Slot, s.Owner, s.Draw)
	}
	writeOffers(term, r.Pool, r.Offers)
}

// MaxTickets is the most tickets that the farm sells in one purchase. A test checks that it matches the farm's limit.
const MaxTickets = 1000

func ticketBuyCommand() *cobra.Command {
	t := &trade{lane: build.LaneLottery}
	var offer string
	var price cli.Credits
	c := t.command(&cobra.Command{
		Use:   "buy N --pool P",
		Short: "buy lottery tickets",
		Long: `Buys N lottery tickets at the pool's price, for your account or that of --key.

  gavel pool create free --lane lottery  # once, by the admin
  gavel ticket buy 3 --pool free

In an all-pay pool you pay now. In a winner-pays pool the price of each ticket
is reserved now, and paid when the ticket is drawn.

Each ticket is drawn at most once. If you do not use your slot while others
wait, the slot goes to somebody else, and your ticket is lost.

With --offer you buy from a holder, at the --price that gavel ticket list shows.
You pay that to the seller at once. Nothing is bought if the price differs.

  gavel ticket buy 2 --offer 4 --price 0.4 --pool free`,
		Args: cli.Wants("N"),
	}, func(ctx context.Context, call *connect.Call) error {
		n, err := strconv.ParseUint(call.Args[0], 10, 32)
		if err != nil || n < 1 || n > MaxTickets {
			return cli.Usage("%.40q is not a number of tickets: you can buy 1 to %d at once", call.Args[0], MaxTickets)
		}
		if offer != "" {
			return t.buyTickets(ctx, call, n, offer, price)
		}
		if price.Given {
			return cli.Usage("--price needs --offer: new tickets have a fixed price, which the pool sets")
		}
		f, v, err := lanePool(ctx, call, t.pool, t.lane)
		if err != nil {
			return err
		}
		if _, err := f.Do(ctx, build.TypeTickets, &build.BuyTickets{Pool: v.rules.Name, Count: n}); err != nil {
			return cli.NotDone("no ticket was bought", err)
		}
		call.Term.Say("%s of pool %s at %s credits each", words.Count(n, "ticket"), v.rules.Name, v.rules.Lottery.Price)
		return showPools(ctx, f, call.Term, v.rules.Name, call.JSON)
	})
	c.Flags().StringVar(&offer, "offer", "", "buy from the holder who made the offer with this `NUMBER`")
	c.Flags().Var(&price, "price", "the offer's price for a ticket")
	return c
}

func ticketListCommand() *cobra.Command {
	var pool string
	var number uint64
	c := connect.Command(&cobra.Command{
		Use:   "list",
		Short: "show tickets, slots and draws",
		Long: `Shows who has lottery tickets, which slots are drawn already, which slots were
used, and which tickets their holders offer.

  gavel ticket list --pool free
  gavel ticket list --pool free --draw 1 | gavel lab clear --check -

If you doubt a draw, you can compute it again, as in the second line. --draw N
prints one of the last draws: its tickets, its seed (SHA-256 of the
coordinators' signature on it), and the owners who got slots.`,
		Args: cli.Wants(),
	}, connect.Requester, "print JSON", func(ctx context.Context, call *connect.Call) error {
		_, v, err := lanePool(ctx, call, pool, build.LaneLottery)
		if err != nil {
			return err
		}
		r := v.Lottery()
		switch {
		case call.Command.Flags().Changed("draw"):
			for i := range v.Market.Lottery.Drawn {
				if v.Market.Lottery.Drawn[i].Number == number {
					return json.NewEncoder(call.Term.Out).Encode(&r.Draws[i])
				}
			}
			return cli.Refused(fmt.Errorf("lottery draw %d is not among the last %d draws of pool %s", number, len(r.Draws), r.Pool))
		case call.JSON:
			return json.NewEncoder(call.Term.Out).Encode(r)
		}
		r.write(call.Term, v)
		v.writeNext(call.Term)
		return nil
	})
	c.Flags().StringVar(&pool, "pool", "", "the lottery pool (default: the only one)")
	c.Flags().Uint64Var(&number, "draw", 0, "print draw number `N` as a case for gavel lab clear")
	return c
}
