package webui

import (
	"cmp"
	"slices"
	"strings"

	"gavel/internal/display"
	"gavel/internal/display/words"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// fullSentence capitalises a line from package display, and adds a full stop. The line must not begin with a name.
func fullSentence(line string) string { return strings.ToUpper(line[:1]) + line[1:] + "." }

// Next returns a sentence that says when the pool's next epoch, lease auction or ticket draw takes place. It returns ""
// for a pool that has none of these.
func (p *poolMarket) Next() string {
	if p.Pool.Closed {
		return ""
	}
	switch p.Rules.Lane {
	case build.LaneBatch:
		return fullSentence(display.Epoch(&p.Market.Epoch, p.now))
	case build.LaneLease:
		return fullSentence(display.Auction(&p.Rules.Lease, &p.Market.Candle, p.now))
	case build.LaneLottery:
		return "A ticket takes part in draws while a build of its owner waits."
	}
	return ""
}

// leaseBid is a bid of a lease auction.
type leaseBid struct {
	Bidder, Periods string
	PerPeriod       escrow.Credits
	After, Outcome  string // only in an auction that has closed
}

func (p *poolMarket) leaseBid(b auction.CandleBid) leaseBid {
	return leaseBid{Bidder: p.Name(b.Bidder), Periods: words.PeriodRange(b.First, b.Last), PerPeriod: b.PerPeriod}
}

// BestBids returns the best bid for each range of periods, in the auction that is under way.
func (p *poolMarket) BestBids() (out []leaseBid) {
	for _, b := range p.Market.Candle.Book.Best {
		out = append(out, p.leaseBid(b))
	}
	return out
}

// closedAuction is the lease auction that closed last.
type closedAuction struct {
	Number          uint64
	Closing, Worker string
	Won             []leaseBid
	Bids            []leaseBid // the last ones
	LeftOut         int        // earlier bids
}

// ClosedAuction returns the lease auction that closed last, or nil if none has closed yet.
func (p *poolMarket) ClosedAuction() *closedAuction {
	rules, last := &p.Rules.Lease, p.Market.Candle.Last
	if last == nil {
		return nil
	}
	c := &closedAuction{Number: last.Number, Closing: fullSentence(display.Closing(rules, last, p.now)), Worker: p.Name(last.Worker)}
	c.LeftOut = max(0, len(last.Bids)-listRows)
	for _, b := range last.Won {
		c.Won = append(c.Won, p.leaseBid(b))
	}
	for _, b := range last.Bids[c.LeftOut:] {
		row := p.leaseBid(b.Bid)
		row.After = display.Elapsed(rules, last, b.At)
		switch {
		case b.At >= display.ClosedAt(rules, last):
			row.Outcome = "too late"
		case slices.Contains(last.Won, b.Bid):
			row.Outcome = "won"
		default:
			row.Outcome = "lost"
		}
		c.Bids = append(c.Bids, row)
	}
	return c
}

// ticketDraw is a draw of a lottery.
type ticketDraw struct {
	Number            uint64
	Signature         []byte
	Entrants, Winners string
}

// TicketDraws returns the last draws of a lottery, the newest first.
func (p *poolMarket) TicketDraws() (out []ticketDraw) {
	all := p.Market.Lottery.Drawn
	for _, d := range slices.Backward(all[max(0, len(all)-maxDraws):]) {
		out = append(out, ticketDraw{Number: d.Number, Signature: d.Sigma[:], Entrants: display.Entrants(&d, p.Name), Winners: display.Winners(&d, p.Name)})
	}
	return out
}

// TicketHolders returns the accounts with the most tickets that are not drawn yet.
func (p *poolMarket) TicketHolders() []build.TicketHolder {
	all := slices.SortedStableFunc(slices.Values(p.Market.Lottery.Holders), func(a, b build.TicketHolder) int { return cmp.Compare(b.Tickets, a.Tickets) })
	return all[:min(len(all), listRows)]
}
