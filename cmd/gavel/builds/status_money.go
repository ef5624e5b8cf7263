package builds

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/ui"
	"gavel/internal/display"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// auctioned reports whether an auction chose the builder and the builder's payment is final. It is false for a reused
// result, for which no new auction took place.
func (r reportPrinter) auctioned() bool {
	won := slices.ContainsFunc(r.Bids, func(b client.Bid) bool { return b.Worker == r.Winner })
	hasAuctions := r.Lane == build.LaneSpot.String() || r.Lane == build.LaneLease.String()
	return won && hasAuctions && r.Payment != nil && r.State == build.Settled.String() && !r.Reused
}

// auctionRows returns the two auction rows of a build's closing summary: the auction's outcome, and the command that
// lists the bids.
func (r reportPrinter) auctionRows() (outcome, bids string) {
	switch {
	case r.auctioned():
		return r.award(), "gavel status " + client.ShortID(r.Build)
	case r.State == build.Pricing.String() && !r.Reused:
		return fmt.Sprintf("`%s` shows the outcome", outcomeCommand(r.Pool)), ""
	}
	return "", ""
}

// outcomeCommand returns the command that waits for the end of a batch pool's epoch, and shows its prices.
func outcomeCommand(pool string) string { return "gavel pool show " + pool + " --wait" }

// award returns one line with the auction's winner, its bid and the price. The closing summary cuts a line that is longer
// than about 70 characters.
func (r reportPrinter) award() string {
	how := "won"
	switch {
	case slices.ContainsFunc(r.Bids, func(b client.Bid) bool { return b.Defaulted }):
		how = "took over"
	case r.drawn():
		how = "was drawn"
	case r.Finish != nil:
		how = "won by its score"
	}
	switch rate := r.BuilderRate; {
	case rate == nil:
		return fmt.Sprintf("%s %s with a bid of %s, and %s", r.Winner, how, r.winningBid(), r.describePayment())
	case *r.Payment <= 0, rate.Flat != 0, rate.Basis == display.OwnBid, rate.Basis == display.AuctionPrice:
		return fmt.Sprintf("%s %s with %s, and %s", r.Winner, how, r.winningBid(), r.describePayment())
	case rate.Basis == display.ValidatorsRate:
		return fmt.Sprintf("%s %s with %s; it gets the highest rate, %s", r.Winner, how, r.winningBid(), rate.Price)
	default:
		return fmt.Sprintf("%s %s with %s; %s is %s", r.Winner, how, r.winningBid(), rate.Basis, rate.Price)
	}
}

// winningBid returns the winner's bid, as a rate if the pool pays by time.
func (r reportPrinter) winningBid() string {
	if i := slices.IndexFunc(r.Bids, func(b client.Bid) bool { return b.Worker == r.Winner }); i >= 0 {
		return bidText(&r.Bids[i])
	}
	return escrow.Credits(*r.Price).String()
}

func bidText(b *client.Bid) string { return display.BidText(b.Price, escrow.Credits(b.Rate)) }

// drawn reports whether the builder was drawn at random among the best bids. That takes at least three bids, because
// one bid stays out of the draw and sets the price.
func (r reportPrinter) drawn() bool { return r.Chance > 1 && len(r.Bids) > 2 }

// describePayment returns a phrase with the winner's payment. It names a pricing rule, such as the second price, only if the
// payment equals that rule's amount.
func (r reportPrinter) describePayment() string {
	paid, rule := *r.Payment, ""
	switch {
	case paid < 0:
		return fmt.Sprintf("pays %s", escrow.Credits(-paid))
	case paid == 0:
		return "is paid nothing"
	case r.BuilderRate != nil: // the settlement has scaled the auction's price by the time
	case paid == r.Ceiling:
		rule = "the ceiling, "
	case r.Finish != nil, paid != r.MaxPrice-*r.Reference:
	case paid == r.MaxPrice:
		rule = "the maximum price, "
	case r.drawn():
		rule = "the next price, "
	default:
		rule = "the second price, "
	}
	return fmt.Sprintf("is paid %s%s", rule, escrow.Credits(paid))
}

// maxScoreRows limits how many bids of a score auction are printed before a build's closing summary. gavel status lists
// all bids.
const maxScoreRows = 10

// writeScores prints the winning bid of a score auction and the next best bids, and shows how the payment is computed
// from them.
func (r reportPrinter) writeScores(term *cli.Terminal) {
	if !r.auctioned() || r.Finish == nil {
		return
	}
	bids := slices.DeleteFunc(slices.Clone(r.Bids), func(b client.Bid) bool { return b.Score == nil })
	lost := func(b client.Bid) int {
		if b.Worker == r.Winner {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(bids, func(a, b client.Bid) int { return cmp.Or(lost(a)-lost(b), cmp.Compare(*b.Score, *a.Score)) })
	titles := []string{"worker", "bid", "finish", "score", ""}
	if r.BuilderRate != nil {
		titles = slices.Insert(titles, 1, "rate")
	}
	t := ui.NewTable(titles...)
	for _, b := range bids[:min(len(bids), maxScoreRows)] {
		note := r.remark(&b)
		if b.Worker == r.Winner {
			note = "won" + note
		}
		row := []any{b.Worker, escrow.Credits(b.Price), ui.Took(b.FinishMillis), escrow.Credits(*b.Score), strings.TrimPrefix(note, ", ")}
		if r.BuilderRate != nil {
			row = slices.Insert(row, 1, any(escrow.Credits(b.Rate)))
		}
		t.Row(row...)
	}
	term.Print("")
	_ = t.Print(term) // as with term.Print, a terminal that fails does not change the result
	if len(bids) > maxScoreRows {
		term.Print("and %d more", len(bids)-maxScoreRows)
	}
	term.Print("")
	term.Print("%s finished in %s, which is worth %s", r.Winner, ui.Took(r.Finish.Millis), escrow.Credits(r.Finish.Worth))
	term.Print("that worth less the next score, %s, is %s", escrow.Credits(*r.Reference), escrow.Credits(r.Finish.Worth-*r.Reference))
	if r.BuilderRate != nil {
		term.Print("that price and the bids are for the expected time, %s, and %s is paid for the time of the run", ui.Took(r.ExpectedMillis), r.Winner)
		term.Print("%s", r.BuilderRate)
	}
}

// remark returns a note for a bid that defaulted, was passed over, or offered an existing result. For any other bid it
// returns "".
func (r reportPrinter) remark(b *client.Bid) string {
	switch {
	case b.Defaulted:
		return ", won and did not deliver"
	case b.Skipped && r.Ceiling > 0 && b.Price > r.Ceiling:
		return fmt.Sprintf(", passed over: above the ceiling of %s", escrow.Credits(r.Ceiling))
	case b.Skipped:
		return ", passed over: no free slot or too little stake"
	case b.Finished:
		return ", for a result that it already had"
	}
	return ""
}

// promise returns a phrase with a bid's promised duration and its score, or "" if the bid has no score.
func promise(b *client.Bid) string {
	if b.Score == nil {
		return ""
	}
	if b.Rate > 0 { // the score follows from the price, so the reader needs both
		return fmt.Sprintf(" (%s for the expected time) to finish in %s, a score of %s", escrow.Credits(b.Price), ui.Took(b.FinishMillis), escrow.Credits(*b.Score))
	}
	return fmt.Sprintf(" to finish in %s, a score of %s", ui.Took(b.FinishMillis), escrow.Credits(*b.Score))
}

// writeWorth prints a line that explains an unusual payment to the builder. A payment is unusual if it depends on the
// builder's speed, if the auction's price limit has capped it, or if it is negative.
func (r reportPrinter) writeWorth(term *cli.Terminal) {
	timed := r.BuilderRate != nil
	if f := r.Finish; f != nil && r.Reference != nil {
		took, worth, next := ui.Took(f.Millis), escrow.Credits(f.Worth), escrow.Credits(*r.Reference)
		if timed {
			term.Print("  it finished in %s, which is worth %s; less the next score, %s, the price of the expected time is %s", took, worth, next, worth-next)
		} else {
			term.Print("  it finished in %s, and is paid for a worth of %s; less the next score, %s, that is %s", took, worth, next, worth-next)
		}
		if timed && r.Ceiling > 0 && escrow.Credits(r.Ceiling) < worth-next {
			term.Print("  few workers were free, so that price is cut to the ceiling, %s", escrow.Credits(r.Ceiling))
		}
	}
	if !timed && r.Payment != nil && r.Ceiling > 0 && *r.Payment == r.Ceiling {
		term.Print("  few workers were free, so it was paid the ceiling, %s", escrow.Credits(r.Ceiling))
	}
	if r.Payment != nil && *r.Payment < 0 {
		term.Print("  the price is below 0: %s paid the requester %s out of its stake", r.Winner, escrow.Credits(-*r.Payment))
	}
}

// writeBill prints the bill of a build in a pool that pays by time: the pay for each run, the other payments, and the
// cost of the request's earlier tries.
func (r reportPrinter) writeBill(term *cli.Terminal) {
	if r.Bill == nil {
		r.writeCost(term)
		return
	}
	switch {
	case len(r.Bill.Lines) > 0:
		term.Print("  the bill, as rate × cores × (time + the pool's fixed part):")
	case len(r.Bill.Others)+len(r.Replaces) > 0:
		term.Print("  the bill:")
	default:
		return
	}
	for _, l := range r.Bill.Lines {
		term.Print("    %-9s %s: %s", l.Role, l.Worker, r.Bill.Product(l))
		if l.Role == "builder" && r.Bill.Builder != nil {
			term.Print("    %-9s %s", "", r.Bill.Builder)
		}
	}
	total := r.Bill.Total
	for _, other := range r.Bill.Others {
		term.Print("    other     %s: %s", other.Text(), escrow.Credits(other.Amount))
	}
	for _, try := range r.Replaces {
		if try.Overview == nil || try.Overview.Cost == nil {
			continue
		}
		word := "earlier"
		if try.Stopped() {
			word = "stopped"
		}
		term.Print("    %-9s build %s: %s", word, client.ShortID(try.Build), escrow.Credits(*try.Overview.Cost))
		total += *try.Overview.Cost
	}
	term.Print("    total     %s credits", escrow.Credits(total))
}

// writeCost prints the cost of a request whose pool has no itemised bill.
func (r reportPrinter) writeCost(term *cli.Terminal) {
	if r.Overview == nil || r.Overview.Cost == nil || r.Payment == nil || *r.Overview.Cost <= 0 {
		return
	}
	cost, builder := escrow.Credits(*r.Overview.Cost), escrow.Credits(max(0, *r.Payment))
	rest := "the validators and other fees"
	if len(r.Replaces) > 0 {
		rest = "the validators, other fees and earlier tries"
	}
	term.Print("  it cost %s credits: %s for the builder, and %s for %s", cost, builder, cost-builder, rest)
}
