package builds

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/ui"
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

// award returns one line with the auction's winner, its bid and its payment.
func (r reportPrinter) award() string {
	how := "won with a bid of"
	switch {
	case slices.ContainsFunc(r.Bids, func(b client.Bid) bool { return b.Defaulted }):
		how = "took over with a bid of"
	case r.drawn():
		how = "was drawn with a bid of"
	case r.Finish != nil:
		how = "won by its score with a bid of"
	}
	return fmt.Sprintf("%s %s %s, and %s", r.Winner, how, escrow.Credits(*r.Price), r.describePayment())
}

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
	t := ui.NewTable("worker", "bid", "finish", "score", "")
	for _, b := range bids[:min(len(bids), maxScoreRows)] {
		note := r.remark(&b)
		if b.Worker == r.Winner {
			note = "won" + note
		}
		t.Row(b.Worker, escrow.Credits(b.Price), ui.Took(b.FinishMillis), escrow.Credits(*b.Score), strings.TrimPrefix(note, ", "))
	}
	term.Print("")
	_ = t.Print(term) // as with term.Print, a terminal that fails does not change the result
	if len(bids) > maxScoreRows {
		term.Print("and %d more", len(bids)-maxScoreRows)
	}
	term.Print("")
	term.Print("%s finished in %s, which is worth %s", r.Winner, ui.Took(r.Finish.Millis), escrow.Credits(r.Finish.Worth))
	term.Print("that worth less the next score, %s, is %s", escrow.Credits(*r.Reference), escrow.Credits(r.Finish.Worth-*r.Reference))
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
	return fmt.Sprintf(" to finish in %s, a score of %s", ui.Took(b.FinishMillis), escrow.Credits(*b.Score))
}

// writeWorth prints a line that explains an unusual payment to the builder. A payment is unusual if it depends on the
// builder's speed, if the auction's price limit has capped it, or if it is negative.
func (r reportPrinter) writeWorth(term *cli.Terminal) {
	if f := r.Finish; f != nil && r.Reference != nil {
		term.Print("  it finished in %s, and is paid for a worth of %s; less the next score, %s, that is %s",
			ui.Took(f.Millis), escrow.Credits(f.Worth), escrow.Credits(*r.Reference), escrow.Credits(f.Worth-*r.Reference))
	}
	if r.Payment != nil && r.Ceiling > 0 && *r.Payment == r.Ceiling {
		term.Print("  few workers were free, so it was paid the ceiling, %s", escrow.Credits(r.Ceiling))
	}
	if r.Payment != nil && *r.Payment < 0 {
		term.Print("  the price is below 0: %s paid the requester %s out of its stake", r.Winner, escrow.Credits(-*r.Payment))
	}
}
