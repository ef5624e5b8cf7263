package webui

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"gavel/internal/display"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// maxOffers limits the number of offers in the table of an auction's outcome.
const maxOffers = 20

// offer is one worker's bid or ask, shown as a step of the supply curve.
type offer struct {
	Worker         string
	Price          escrow.Credits // of a unit
	Capacity, Sold uint64
	Paid           escrow.Credits // for each unit sold, on average
}

// clearing holds the supply, the demand and the payments of one auction, or of one lot in an epoch (round) of a batch
// pool.
type clearing struct {
	Title   string
	Build   []byte // of an auction
	Unit    string // what the prices are for: "a build" or "a core-second"
	Units   uint64
	Reserve escrow.Credits
	Offers  []offer // the cheapest first
	LeftOut int     // bids that could not win, and so are no supply
	// Payments has one sentence for each winner in the table, which says what the winner is paid and why. It is set for
	// the auction of a batch pool, which sells many builds at once, and for a build that is paid by time.
	Payments []string
}

// lotClearing returns the outcome of the auction for one lot (a group of builds that are sold together) in the last
// finished round of a batch pool.
func (p *poolMarket) lotClearing(lot int) *clearing {
	last := p.Market.Epoch.Last
	l, _ := last.Lot(lot)
	c := &clearing{Title: fmt.Sprintf("Epoch %d, lot %d", last.Number, lot), Unit: p.Unit(), Units: l.Units, Reserve: last.Reserve}
	for i, a := range l.Asks {
		c.Offers = append(c.Offers, offer{p.Name(a.Worker), a.Price, a.Capacity, a.Given, l.Paid[i] / escrow.Credits(max(1, a.Given))})
		if a.Given > 0 && i < maxOffers {
			c.Payments = append(c.Payments, display.Payment(&p.Rules.Batch, &l, i, p.Name))
		}
	}
	return c
}

// wasAuctioned reports whether an auction set the pay of a build's builder. A builder that was drawn or leased has made
// no bid, and the builder of a result that nobody could confirm earns only its own bid.
func wasAuctioned(b loggedBuild) bool {
	unconfirmed := b.Build.Verdict == build.NonDeterministic || b.Build.Verdict == build.EnvironmentDependent
	return b.Priced() && !b.Build.Posted && len(b.Build.Bids) > 0 && !unconfirmed
}

// auctionClearing returns the outcome of a build's auction. The build's builder must have been paid.
func auctionClearing(b loggedBuild) *clearing {
	c := &clearing{Title: "The last auction", Build: b.Build.ID[:], Unit: "a build", Units: 1, Reserve: b.Build.Terms.Reserve}
	for i, bid := range b.Build.Bids {
		o := offer{Worker: b.Name(bid.Worker), Price: bid.Price, Capacity: 1}
		if i == int(b.Build.Winner) {
			o.Sold, o.Paid = 1, b.Build.Payment
		}
		switch {
		case !bid.Revealed:
		case o.Sold == 0 && (bid.Skipped || bid.Defaulted):
			c.LeftOut++
		default:
			c.Offers = append(c.Offers, o)
		}
	}
	slices.SortStableFunc(c.Offers, func(a, b offer) int { return cmp.Or(cmp.Compare(a.Price, b.Price), cmp.Compare(b.Sold, a.Sold)) })
	if b.Pool.PaysByTime() {
		c.toRates(b)
	}
	return c
}

// toRates turns the prices of an auction for a declared size into prices of a core-second.
func (c *clearing) toRates(b loggedBuild) {
	rules, size, pay := &b.Pool.Rate, b.Build.Terms.Size, b.Build.BuilderPay(&b.Pool)
	c.Unit, c.Reserve = "a core-second", rules.ValidatorRate
	for i := range c.Offers {
		o := &c.Offers[i]
		o.Price = build.RateOfPrice(o.Price, rules.Work(size, size.Millis))
		if o.Sold > 0 {
			o.Paid = pay.Rate()
			rate := display.BuilderRate{Price: pay.SecondPrice, Basis: display.AuctionPrice, Forgone: pay.Forgone, Flat: pay.Flat}
			c.Payments = []string{fmt.Sprintf("%s won, and %s", o.Worker, &rate)}
		}
	}
}

// Cheapest returns the offers that the table lists.
func (c *clearing) Cheapest() []offer { return c.Offers[:min(len(c.Offers), maxOffers)] }

// Chart draws demand, supply and the winners' payments. It shows only the area near the point where the curves cross,
// so a reserve price or a capacity far beyond that point is cut off.
func (c *clearing) Chart() *chart {
	units := int64(c.Units)
	widest := 3*units + 9
	var supply []chartPoint
	var end int64
	var maximum escrow.Credits
	for _, o := range c.Offers {
		if end < widest {
			supply = append(supply, chartPoint{end, o.Price})
			end, maximum = end+int64(min(o.Capacity, uint64(widest-end))), max(maximum, o.Price, o.Paid)
		}
	}
	if c.Reserve/2 <= maximum {
		maximum = max(maximum, c.Reserve)
	}
	drawn := newChart(c.Title+": demand and supply, in credits over builds", 0, max(end, units+1), maximum)
	for x := int64(0); x <= drawn.to; x += roundStep(drawn.to / 2) {
		drawn.mark(x, strconv.FormatInt(x, 10))
	}
	paid := ""
	for i, from := range supply {
		if o := c.Offers[i]; o.Sold > 0 {
			paid += drawn.steps(chartPoint{from.x, o.Paid}, chartPoint{from.x + int64(o.Sold), o.Paid})
		}
	}
	if n := len(supply); n > 0 {
		supply = append(supply, chartPoint{end, supply[n-1].y})
	}
	demand := chartPoint{0, c.Reserve}
	if int64(c.Reserve) > drawn.top {
		demand.x = units
	}
	drawn.Lines = []chartLine{
		{Name: "supply", Class: "line-1", Path: drawn.steps(supply...)},
		{Name: "demand", Class: "line-3", Path: drawn.steps(demand, chartPoint{units, 0})},
		{Name: "paid", Class: "line-2", Path: paid},
	}
	return drawn
}
