package webui

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"net/url"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/display"
	"gavel/internal/display/words"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// poolMarket is a pool with the public part of its market.
type poolMarket struct {
	*gavelv1.PoolView
	Rules  build.Pool
	Market build.Market
	Able   []shownAbility // the pool's own
	now    int64          // farm time

	charted    []build.Quote // the prices that the pool's page draws, the oldest first
	ChartsRate bool          // they are the rates of the pool's last builds, and not its price index
}

func readPool(v *gavelv1.PoolView, now int64) (*poolMarket, error) {
	p := &poolMarket{PoolView: v, now: now}
	return p, cmp.Or(wire.Decode(v.Rules, &p.Rules), wire.Decode(v.Market, &p.Market))
}

// Path returns the address of the pool's page.
func (p *poolMarket) Path() string { return "/pool/" + url.PathEscape(p.Rules.Name) }

// Name returns the name of an account that takes part in the pool's market.
func (p *poolMarket) Name(id build.ID) string { return p.Names[hex.EncodeToString(id[:])] }

// When formats a farm time relative to now.
func (p *poolMarket) When(at int64) string { return display.When(p.now, at) }

// Unit returns the unit to which the prices in the pool's index refer: "a build" or "a core-second".
func (p *poolMarket) Unit() string {
	if p.Rules.Batch.Metered || p.Rules.Lane == build.LaneRate {
		return "a core-second"
	}
	return "a build"
}

var pricingWords = map[auction.Pricing]string{
	auction.PricingVCG:         "what their work would have cost without them",
	auction.PricingUniform:     "the lowest price that lost",
	auction.PricingUniformLast: "the highest price that won",
	auction.PricingGSP:         "the next higher price",
	auction.PricingFirst:       "their own price",
}

// Sentence returns a text that describes the pool's rules and settings.
func (p *poolMarket) Sentence() string {
	text := p.lane()
	for _, line := range slices.Concat(display.Rate(&p.Rules), display.SpotRate(&p.Rules, escrow.Credits(p.Pool.GetSpotRate())), display.Settings(&p.Rules)) {
		text += " " + fullSentence(line)
	}
	return text
}

func (p *poolMarket) lane() string {
	switch r := &p.Rules; r.Lane {
	case build.LaneRate:
		return fmt.Sprintf("Workers ask a sealed rate for a core-second; the cheapest free one builds, at the rate of the next free operator. Validators earn %s a core-second.", r.Rate.ValidatorRate)
	case build.LaneHouse:
		return "Nobody bids: the builder and its validators are drawn at random."
	case build.LaneBatch:
		return fmt.Sprintf("Workers ask a sealed price for each epoch of %s, at most %s %s; the cheapest win and are paid %s.",
			words.LastingMillis(r.Batch.EpochMillis), r.Batch.Reserve, p.Unit(), cmp.Or(pricingWords[r.Batch.Pricing], "by the rule "+r.Batch.Pricing.String()))
	case build.LaneLease:
		return fmt.Sprintf("Requesters lease up to %s for periods of %s, at %s a period or more, in an auction whose end is drawn afterwards.",
			words.Count(r.Lease.Slots, "machine"), words.LastingMillis(r.Lease.PeriodMillis), max(r.Lease.Reserve, escrow.Credits(p.LeastLeaseBid)))
	case build.LaneLottery:
		paid := "every ticket is paid"
		if r.Lottery.Rule == auction.TicketWinnerPays {
			paid = "only drawn tickets are paid"
		}
		return fmt.Sprintf("Requesters take tickets at %s, a draw decides whose build is next, and %s.", r.Lottery.Price, paid)
	}
	if p.Rules.PaysByTime() {
		return "Workers make sealed bids for each build; the lowest rate wins, and the second-lowest sets the price of a core-second."
	}
	return "Workers make sealed bids for each build; the cheapest wins and is paid the second-lowest price."
}

// Rates returns the workers' current price offers in a rate pool.
func (p *poolMarket) Rates() []display.Standing {
	return display.Rates(&p.Rules, &p.Market, p.Name)
}

// LastPaid returns the pool's most recently paid price with its unit, or "" if nothing has been paid yet.
func (p *poolMarket) LastPaid() string {
	for _, q := range slices.Backward(p.Market.Index) {
		if q.Kind == build.QuotePaid {
			return q.Amount.String() + " " + p.Unit()
		}
	}
	return ""
}

// chartPrices chooses the prices that the pool's page draws. recent has the pool's last builds, the newest first.
//
// The index of a spot pool that pays by time has each best bid for its declared size, and each payment for its paid time.
// A reader cannot compare those amounts, so the page draws the rates of the last auctions there.
func (p *poolMarket) chartPrices(recent []loggedBuild) {
	p.ChartsRate = p.Rules.Lane == build.LaneSpot && p.Rules.PaysByTime()
	if !p.ChartsRate {
		p.charted = p.Market.Index
		return
	}
	for _, b := range slices.Backward(recent) {
		if wasAuctioned(b) && b.Pool.PaysByTime() {
			p.charted = append(p.charted,
				build.Quote{At: b.Build.SettledAt, Kind: build.QuoteBestBid, Amount: b.Build.OwnBid(&b.Pool).Rate()},
				build.Quote{At: b.Build.SettledAt, Kind: build.QuotePaid, Amount: b.Build.BuilderPay(&b.Pool).Rate()})
		}
	}
}

// Prices returns a chart of the pool's last prices, with a line for each kind of price. It returns nil if there are none.
func (p *poolMarket) Prices() *chart {
	index := p.charted
	if len(index) == 0 {
		return nil
	}
	var maximum escrow.Credits
	kinds := map[build.QuoteKind][]chartPoint{}
	for _, q := range index {
		kinds[q.Kind], maximum = append(kinds[q.Kind], chartPoint{q.At, q.Amount}), max(maximum, q.Amount)
	}
	c := newChart("The last prices of pool "+p.Rules.Name+", in credits over time", index[0].At, index[len(index)-1].At, maximum)
	for _, at := range slices.Compact([]int64{c.from, c.to}) {
		c.mark(at, p.When(at))
	}
	for _, kind := range wire.SortedKeys(kinds, cmp.Compare) {
		c.Lines = append(c.Lines, chartLine{kind.String(), fmt.Sprintf("line-%d", kind), c.steps(kinds[kind]...), c.dots(kinds[kind]...)})
	}
	return c
}

// priceRow has all prices of one kind, the oldest first.
type priceRow struct{ Kind, Prices string }

// PriceRows returns the data of the chart Prices as table rows.
func (p *poolMarket) PriceRows() (rows []priceRow) {
	kinds := map[build.QuoteKind][]byte{}
	for _, q := range p.charted {
		kinds[q.Kind] = fmt.Appendf(kinds[q.Kind], "; %s (%s)", q.Amount, p.When(q.At))
	}
	for _, kind := range wire.SortedKeys(kinds, cmp.Compare) {
		rows = append(rows, priceRow{kind.String(), string(kinds[kind][len("; "):])})
	}
	return rows
}

// Leases returns the pool's earliest leases, as many as fit on one page.
func (p *poolMarket) Leases() []build.Reservation {
	return p.Market.Leases[:min(len(p.Market.Leases), listRows)]
}

// poolPage shows a pool's prices, the outcome of its last auction, and its last draws.
func (w *Window) poolPage(v *visit) (*view, error) {
	name := v.PathValue("name")
	found, err := w.Farm.Pools(v.Context(), &gavelv1.PoolsRequest{Name: name, ReadsRules: uint32(build.NewestRules)})
	if err != nil {
		return nil, err
	}
	if name == "" || len(found.Pools) == 0 {
		return nil, status.Errorf(codes.NotFound, "the farm has no pool %.70q", name)
	}
	p, err := readPool(found.Pools[0], found.FarmMillis)
	if err != nil {
		return nil, err
	}
	p.Able = showAbilities(w.Farm.Abilities(name))
	page, _, err := w.Farm.Settled(0, listRows)
	if err != nil {
		return nil, err
	}
	recent := slices.DeleteFunc(w.loggedBuilds(page), func(b loggedBuild) bool { return b.Pool.Name != name })
	p.chartPrices(recent)
	draws, err := w.drawRows(v, recent)
	if err != nil {
		return nil, err
	}
	data := map[string]any{"Pool": p, "Draws": draws}
	if last := p.Market.Epoch.Last; last != nil && len(last.Lots) > 0 {
		lots := partOf(v, last.Lots, 1)
		data["Clearing"], data["Lots"] = p.lotClearing(lots.First-1), lots
	} else if i := slices.IndexFunc(recent, wasAuctioned); i >= 0 {
		data["Clearing"] = auctionClearing(recent[i])
	}
	return &view{Template: "pool", Title: "Pool " + name, Tab: "Market", Data: data}, nil
}
