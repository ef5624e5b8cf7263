package lab

import (
	"gavel/raftfsm/auction"
	"gavel/raftfsm/escrow"
)

// These are the settings of a simulated candle auction, which sells one period of a worker's time. candleSamples is the
// default of a real lease pool, and candleRaise is its usual minimum raise. candleOpening only describes how the
// simulated bidders behave.
const (
	candleSamples = 20 // parts of the ending period; in one of them, drawn afterwards, the auction has closed
	candleRaise   = 20 // a bid must raise the best one by such a part of it
	candleOpening = 2  // bidders open with such a part of what they would pay
)

// burnCandle simulates the farm's candle auction (auction.CandleBook, auction.CloseSample). Each bidder has a limit,
// and an honest bidder's limit is its true value. A bidder opens with half of its limit. In each sample of the ending
// period, the outbid bidders take turns raising the best bid by the minimum step, up to their limits. Whoever has the
// best bid at the start of the drawn sample wins, and pays that bid.
func burnCandle(s *session, offers []offer, seed [32]byte, t *trades) error {
	limits := prices(offers)
	book := auction.NewCandleBook(1)
	best := -1 // whose bid is the best
	place := func(i int, amount escrow.Credits) error {
		best = i
		return book.Place(auction.CandleBid{Bidder: nameOf(i), First: 1, Last: 1, PerPeriod: amount})
	}
	standing := func() escrow.Credits {
		if best < 0 {
			return 0
		}
		return book.Best[0].PerPeriod
	}
	for i, limit := range limits {
		if open := max(limit/candleOpening, credits(s.Reserve), 1); open <= limit && open > standing() {
			if err := place(i, open); err != nil {
				return err
			}
		}
	}
	for range auction.CloseSample(seed, candleSamples) {
		for i, limit := range limits {
			next := standing() + max(1, standing()/candleRaise)
			if best < 0 || i == best || next > limit {
				continue
			}
			if err := place(i, next); err != nil {
				return err
			}
		}
	}
	if best >= 0 {
		t.got[best], t.chance[best], t.paid[best] = 1, 1, amount(standing())
	}
	return nil
}
