package webui

import (
	"cmp"
	"fmt"
	"slices"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/display"
	"gavel/internal/display/words"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// bidsWidthPercent is the part of the bid chart's width that the axis uses. The rest leaves room for a line at the end
// of the axis.
const bidsWidthPercent = 98

// bidChart is the bar chart of one auction's bids. It does not recompute the auction: the winner, the second price and
// the payment come from the build's record.
type bidChart struct {
	Summary  string // who won, and which price follows
	Scored   bool   // the bars are scores, and the highest wins
	InRates  bool   // the amounts are prices of a core-second
	Passes   int    // invited workers that declined to bid
	Bars     []bidBar
	Levels   []bidLevel
	Unlisted int
}

// bidBar is the bar of one bid. Left and Width are percentages of the chart's width.
type bidBar struct {
	*gavelv1.Bid                // nil if the bid is sealed
	Shown        escrow.Credits // its price, or its rate if the chart is InRates
	Rate         escrow.Credits // 0 unless the pool pays by time
	Mark         bidMark
	Left, Width  int64
}

// bidMark describes the outcome of a bid. Class is the CSS class of its bar, and Text is the same outcome in words.
type bidMark struct{ Class, Text string }

var passedOver = bidMark{"out", "passed over"}

// bidLevel is a reference line across all bars of the bid chart, such as the second price. At is a percentage of the
// chart's width.
type bidLevel struct {
	Class, Name string
	Amount, At  int64
	Shown       escrow.Credits // Amount, or its rate if the chart is InRates
}

// Many reports whether the chart has so many bars that they need two columns.
func (c *bidChart) Many() bool { return len(c.Bars) > bidsPerColumn }

// PassedOver reports whether any bar is marked "passed over", so that the chart needs a legend for that mark.
func (c *bidChart) PassedOver() bool {
	return slices.ContainsFunc(c.Bars, func(b bidBar) bool { return b.Mark == passedOver })
}

// amount returns the value that a revealed bid's bar shows: its score, or else its price.
func (b bidBar) amount() int64 {
	if b.Score != nil {
		return *b.Score
	}
	return b.Price
}

// auctioned combines the user's view of a build with the build's full record, for the chart of its auction. Before the
// verdict, a page may show only two things from the record: the build's terms, and the workers' refusals to bid
// (passes). After the verdict, the whole record is public.
type auctioned struct {
	*gavelv1.Build
	record *build.Build
}

// chartOfBids returns the chart of a build's auction. It returns nil if the pool's lane set the price without an
// auction.
func chartOfBids(view *gavelv1.Build, record *build.Build) *bidChart {
	if record.Posted {
		return nil
	}
	a := auctioned{view, record}
	c := &bidChart{Scored: a.scored(), InRates: a.inRates(), Passes: len(record.Passed), Bars: a.openedBars()}
	for i := range c.Bars {
		b := &c.Bars[i]
		b.Shown, b.Rate = a.shown(b.Price), display.BidRate(view, b.Price)
	}
	rival := slices.ContainsFunc(c.Bars, func(b bidBar) bool { return b.Mark.Class == "second" })
	c.Summary, c.Levels = a.summary(rival), a.levels(rival)
	shut := bidMark{"sealed", "sealed"}
	if a.Verdict != "" {
		shut.Text = "not opened"
	}
	for len(c.Bars) < int(a.Bids) {
		c.Bars = append(c.Bars, bidBar{Mark: shut})
	}
	c.Bars, c.Unlisted = firstRows(c.Bars)
	c.scale(a.MaximumPrice)
	return c
}

func (a auctioned) scored() bool { return a.GetScoring().GetFalls() }
func (a auctioned) drawn() bool  { return a.GetScoring().GetChance() > 1 }

// hasSuccessor reports whether an earlier winner of this auction has defaulted, so that another bidder took over.
func (a auctioned) hasSuccessor() bool { return len(a.record.Penalties) > 0 && len(a.Defaulted) > 0 }

// worth returns the highest price that can win, assuming that the build's value does not fall with time.
func (a auctioned) worth() int64 { return int64(a.record.Terms.Value.At(0)) }

// score returns a bid's score, where higher is better. It can be compared with a.Reference, the score of the bid that
// sets the price. If the bid has no score of its own, the score is the build's worth minus the bid's price. A negative
// price counts as no lower than -a.MaximumPrice.
func (a auctioned) score(bid *gavelv1.Bid) int64 {
	if bid.Score != nil {
		return *bid.Score
	}
	return a.worth() - max(bid.Price, -a.MaximumPrice)
}

// ceiling returns the upper limit on the auction's price. It returns 0 if the auction had no ceiling, and before the
// verdict.
func (a auctioned) ceiling() int64 {
	if a.Verdict == "" {
		return 0
	}
	return int64(a.record.Ceiling)
}

// openedBars returns the bars of the revealed bids that the user may see, best first. Before the verdict, at most the
// winner's price is visible.
func (a auctioned) openedBars() (bars []bidBar) {
	if a.Verdict == "" && a.Winner != "" && !a.scored() {
		return []bidBar{{Bid: &gavelv1.Bid{Worker: a.Winner, Price: a.Price}, Mark: bidMark{"won", "won"}}}
	}
	// The view's bids are the record's revealed ones, in their order.
	revealed := slices.DeleteFunc(slices.Clone(a.record.Bids), func(bid build.Bid) bool { return !bid.Revealed })
	for i, bid := range a.Opened[:min(len(a.Opened), len(revealed))] {
		bars = append(bars, bidBar{Bid: bid, Mark: a.mark(bid, &revealed[i])})
	}
	lost := func(b bidBar) int {
		if b.Mark.Class == "won" {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(bars, func(x, y bidBar) int {
		return cmp.Or(cmp.Compare(a.score(y.Bid), a.score(x.Bid)), lost(x)-lost(y), cmp.Compare(x.Price, y.Price), cmp.Compare(x.Worker, y.Worker))
	})
	return bars
}

// mark returns the label that the chart shows beside a bid, such as "won", "defaulted" or "too high". A bid that lost
// although it was better than the bid that sets the price is labelled with the reason. Bids with the same score as the
// price-setting bid get a label too.
func (a auctioned) mark(bid *gavelv1.Bid, recorded *build.Bid) bidMark {
	score := a.score(bid)
	switch {
	case bid.Defaulted:
		return bidMark{"out", "defaulted"}
	case bid.Worker == a.Winner:
		return bidMark{"won", "won"}
	case score < 0:
		return bidMark{"out", "too high"}
	case recorded.Skipped && a.ceiling() > 0 && bid.Price > a.ceiling():
		return bidMark{"out", "above the ceiling"}
	case recorded.Skipped:
		return passedOver
	case a.Winner == "" || score < a.Reference:
		return bidMark{}
	case recorded.Domain == a.record.Bids[a.record.Winner].Domain:
		return bidMark{"", "same " + a.DomainKind}
	case score == a.Reference:
		return bidMark{"second", a.referenceName()}
	}
	return bidMark{"", "not drawn"}
}

func (a auctioned) referenceName() string {
	place, unit := "second", "price"
	if a.drawn() {
		place = "next"
	}
	if a.scored() {
		unit = "score"
	}
	return place + " " + unit
}

func (a auctioned) worthName() string {
	if a.worth() < a.MaximumPrice {
		return "build's value"
	}
	return "maximum price"
}

// levels returns the lines that the chart of bids draws at the amounts that decide the payment, such as the second
// price and the price ceiling. The argument `rival` is true if one of the shown bids is exactly at the second price, or
// at the second score in a score auction.
func (a auctioned) levels(rival bool) (levels []bidLevel) {
	if a.inRates() {
		return a.rateLevels()
	}
	switch {
	case a.Winner == "", a.scored() && (a.Verdict == "" || !rival):
	case a.scored():
		levels = append(levels, bidLevel{Class: "second", Name: a.referenceName(), Amount: a.Reference})
	case rival || a.Reference > 0:
		levels = append(levels, bidLevel{Class: "second", Name: a.referenceName(), Amount: a.worth() - a.Reference})
	default:
		levels = append(levels, bidLevel{Class: "second", Name: a.worthName(), Amount: a.worth()})
	}
	if a.ceiling() > 0 && !a.scored() {
		levels = append(levels, bidLevel{Class: "ceiling", Name: "ceiling", Amount: a.ceiling()})
	}
	for i := range levels {
		levels[i].Shown = escrow.Credits(levels[i].Amount)
	}
	return levels
}

func (a auctioned) summary(rival bool) string {
	switch {
	case a.Winner != "" && a.inRates():
		return a.award() + a.timedPay()
	case a.Winner != "" && display.PaidByTime(a.Build):
		return a.award() + a.price(rival) + a.timedPay()
	case a.Winner != "":
		return a.award() + a.price(rival) + a.payment()
	case a.Verdict != "" && a.Bids == 0:
		return "Nobody bid."
	case a.Verdict != "":
		return "The auction ended without a builder."
	case a.Bids == 0:
		return "Nobody has bid yet."
	}
	return "No price is shown before the award."
}

func (a auctioned) award() string {
	how := "won"
	switch {
	case a.hasSuccessor():
		how = "took over after a default,"
	case a.drawn() && a.Bids > 2: // one bid stays out of the draw
		how = fmt.Sprintf("was drawn among at most %d best bids,", a.Scoring.Chance)
	case !a.scored() && a.Reference > 0 && a.score(&gavelv1.Bid{Price: a.Price}) == a.Reference:
		how = "won a tie"
	}
	return fmt.Sprintf("%s %s with a bid of %s.", a.Winner, how, display.BidText(a.Price, display.BidRate(a.Build, a.Price)))
}

func (a auctioned) price(rival bool) string {
	contested, price := rival || a.Reference > 0, "price"
	if display.PaidByTime(a.Build) {
		price = "price of the expected time"
	}
	switch {
	case a.scored() && contested:
		return fmt.Sprintf(" The %s is the value of its finish less the %s, %s.", price, a.referenceName(), escrow.Credits(a.Reference))
	case a.scored():
		return " No other " + a.DomainKind + " competed with a score above 0, so the " + price + " is the value of its finish."
	case contested && a.hasSuccessor() && a.State == build.Settled.String() && a.Payment != a.worth()-a.Reference:
		return fmt.Sprintf(" The %s is %s, but a default raises the price only as far as the successor's bid.", a.referenceName(), escrow.Credits(a.worth()-a.Reference))
	case contested:
		return fmt.Sprintf(" The %s is %s.", a.referenceName(), escrow.Credits(a.worth()-a.Reference))
	case a.Bids == 1:
		return fmt.Sprintf(" It was the only bid, so the %s, %s, counts as the second price.", a.worthName(), escrow.Credits(a.worth()))
	case slices.ContainsFunc(a.Opened, func(bid *gavelv1.Bid) bool { return bid.Skipped }):
		return fmt.Sprintf(" Bids that were passed over set no price, so the %s, %s, counts as the %s.", a.worthName(), escrow.Credits(a.worth()), a.referenceName())
	case a.Verdict == "": // the reader may not know yet whether a lower bid was passed over
		return fmt.Sprintf(" No other %s that could take the build bid below the %s, %s.", a.DomainKind, a.worthName(), escrow.Credits(a.worth()))
	}
	return fmt.Sprintf(" No other %s competed below the %s, %s.", a.DomainKind, a.worthName(), escrow.Credits(a.worth()))
}

// payment returns a sentence about the winner's payment. It returns "" before the settlement, because the record has no
// payment until then.
func (a auctioned) payment() string {
	paid := escrow.Credits(a.Payment)
	switch {
	case a.State != build.Settled.String():
		return ""
	case paid < 0:
		return fmt.Sprintf(" The winner paid %s to the requester.", -paid)
	case paid == 0:
		return " The winner was paid nothing."
	case a.Payment == a.ceiling():
		return fmt.Sprintf(" Few workers were free, so the winner was paid the ceiling, %s.", paid)
	}
	return fmt.Sprintf(" The winner was paid %s.", paid)
}

// scale computes the positions of the bars and reference lines on one axis, which includes 0. It cuts off a bid far
// beyond the maximum price, because that bid would make all other bars invisible.
func (c *bidChart) scale(maximum int64) {
	limit := maximum + maximum/4 + 1
	if c.Scored { // a bid below 0 adds to a score
		limit += maximum
	}
	var low, high int64
	include := func(n int64) { low, high = min(low, max(n, -limit)), max(high, min(n, limit)) }
	for _, b := range c.Bars {
		if b.Bid != nil {
			include(b.amount())
		}
	}
	for _, l := range c.Levels {
		include(l.Amount)
	}
	at := func(n int64) int64 { return scaled(n-low, max(1, high-low), bidsWidthPercent) }
	for i := range c.Bars {
		b := &c.Bars[i]
		if b.Bid == nil {
			b.Width = bidsWidthPercent
			continue
		}
		b.Left = at(min(0, b.amount()))
		b.Width = max(1, at(max(0, b.amount()))-b.Left)
	}
	for i := range c.Levels {
		c.Levels[i].At = at(c.Levels[i].Amount)
	}
	if low < 0 {
		c.Levels = append(c.Levels, bidLevel{Class: "zero", At: at(0)})
	}
}

// BidCount returns the number of bids as text, such as "3 sealed bids".
func (p *buildPage) BidCount() string { return words.Count(p.Bids, "sealed bid") }
