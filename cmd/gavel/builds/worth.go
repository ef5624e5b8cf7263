package builds

import (
	"fmt"
	"time"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/words"
	"gavel/cmd/gavel/cli"
	"gavel/raftfsm/escrow"
)

// won says who won an auction, and what it will be paid.
func won(b *gavelv1.Build) string {
	how, price := "won", "second"
	if b.GetScoring().GetChance() > 1 {
		how, price = "was drawn among the best", "next"
	}
	head := fmt.Sprintf("%s %s, out of %s: it asked for %s and will be paid", b.Winner, how, words.Count(b.Bids, "sealed bid"), escrow.Credits(b.Price))
	if b.GetScoring().GetFalls() {
		return fmt.Sprintf("%s what its finish is worth, less the %s score, %s", head, price, escrow.Credits(b.Reference))
	}
	return fmt.Sprintf("%s the %s price, %s", head, price, escrow.Credits(b.MaximumPrice-b.Reference))
}

// promise says when a bid promised to finish, if that counts.
func promise(b *client.Bid) string {
	if b.Score == nil {
		return ""
	}
	return fmt.Sprintf(" to finish in %s, a score of %s", tenths(b.FinishMillis), escrow.Credits(*b.Score))
}

// writeWorth explains a payment that follows from the finish, or is below 0.
func (r page) writeWorth(term *cli.Terminal) {
	if f := r.Finish; f != nil && r.Reference != nil {
		term.Print("  it finished in %s, which is worth %s; less the next score, %s, that is %s",
			tenths(f.Millis), escrow.Credits(f.Worth), escrow.Credits(*r.Reference), escrow.Credits(f.Worth-*r.Reference))
	}
	if r.Payment != nil && *r.Payment < 0 {
		term.Print("  the price is below 0: %s paid the requester %s out of its stake", r.Winner, escrow.Credits(-*r.Payment))
	}
}

func tenths(millis int64) string {
	if millis < 60_000 {
		return fmt.Sprintf("%.1f s", float64(millis)/1000)
	}
	return words.Lasting(time.Duration(min(millis/1000, 1<<32)) * time.Second)
}
