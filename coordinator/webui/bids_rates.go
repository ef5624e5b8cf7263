package webui

import (
	"fmt"

	"gavel/internal/display"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// In a pool that pays by time, a bid is the price of the declared size. The chart of bids keeps these prices for its
// bars, and shows the reader their rates. The bars of a score auction are scores, with the rates beside them.

// inRates reports whether the chart shows its amounts as prices of a core-second.
func (a auctioned) inRates() bool { return display.PaidByTime(a.Build) && !a.scored() }

// shown returns the number that the chart prints for a price. A price below 0 does not depend on the time.
func (a auctioned) shown(price int64) escrow.Credits {
	if a.inRates() && price > 0 {
		return display.BidRate(a.Build, price)
	}
	return escrow.Credits(price)
}

// rateLevels returns the lines at the two terms of the builder's rate: the auction's price, and the whole rate.
func (a auctioned) rateLevels() []bidLevel {
	r := display.BuilderRateOf(a.Build)
	if r == nil || r.Basis == display.OwnBid {
		return nil
	}
	level := func(class, name string, rate escrow.Credits) bidLevel {
		return bidLevel{Class: class, Name: name, Shown: rate, Amount: int64(build.PriceOfWork(rate, display.DeclaredWork(a.Build)))}
	}
	levels := []bidLevel{level("second", r.Basis.Noun(), r.Price)}
	if r.Flat < 0 {
		levels[0].Shown, levels[0].Amount = r.Flat, int64(r.Flat)
	}
	if r.Forgone > 0 {
		levels = append(levels, level("rate", "winner's rate", r.Rate()))
	}
	return levels
}

// timedPay returns sentences about the winner's rate and, after the settlement, its paid time and its pay.
func (a auctioned) timedPay() string {
	if a.scored() && a.Verdict == "" { // a late finish still lowers the rate
		return ""
	}
	text := " " + fullSentence(display.BuilderRateOf(a.Build).String())
	if finish := a.GetScoring().GetFinish(); finish != nil && a.ceiling() > 0 && a.ceiling() < finish.Value-a.Reference {
		text = fmt.Sprintf(" Few workers were free, so that price is cut to the ceiling, %s.", escrow.Credits(a.ceiling())) + text
	}
	if a.State != build.Settled.String() || a.Payment <= 0 {
		return text + a.payment()
	}
	var paidMillis int64
	for _, attempt := range a.Attempts {
		if isBuilder(attempt) && attempt.Worker == a.Winner {
			paidMillis = attempt.PaidMillis
		}
	}
	return text + fmt.Sprintf(" It was paid %s for a run of %s.", escrow.Credits(a.Payment), millis(paidMillis))
}
