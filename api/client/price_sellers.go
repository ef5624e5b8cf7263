package client

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/protocol/buildsize"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// A quote predicts each seller's bid from its opened bids in earlier auctions, and then applies the auction's rule. A
// bid does not say how its seller computed it, so the quote tries each way that a worker can be configured.

// seller is what a buyer can know about one worker's prices.
type seller struct {
	domain string
	rate   escrow.Credits // its standing rate in a rate pool, or 0
	bids   []pastBid      // newest first
	// wary is true if the seller charges the buyer's account for the time limit. A worker does so for waryMillis after a
	// build of the account took far longer than it declared.
	wary bool
}

const waryMillis = 24 * 3_600_000

// pastBid is an opened bid, and the build that it was for.
type pastBid struct {
	price         escrow.Credits
	size          build.Size
	timeoutMillis int64
}

// workMeasure returns the amount of work that a seller charges for, in millionths of a second or core-second.
type workMeasure func(s build.Size, timeoutMillis int64) int64

// coreTime is the measure of a seller with a rate.
func coreTime(s build.Size, timeoutMillis int64) int64 {
	return buildsize.CoreMillis(cmp.Or(s.Millis, min(firstGuess.Milliseconds(), timeoutMillis)), s.CPUMillis)
}

// wallTime is the measure of a seller with a price for each second.
func wallTime(s build.Size, timeoutMillis int64) int64 {
	return buildsize.CoreMillis(cmp.Or(s.Millis, timeoutMillis), 0)
}

// limitTime is the measure of a wary seller with a rate.
func limitTime(s build.Size, timeoutMillis int64) int64 {
	return buildsize.CoreMillis(timeoutMillis, s.CPUMillis)
}

// explains reports whether a bid is the seller's rate times a measure.
func (s *seller) explains(m workMeasure, bid pastBid) bool {
	return s.rate > 0 && bid.price == scale(s.rate, m(bid.size, bid.timeoutMillis), 1_000_000)
}

// bid returns the seller's probable bid for a build with the terms t.
func (s *seller) bid(t *build.Terms) escrow.Credits {
	if s.wary {
		return scale(s.rate, limitTime(t.Size, t.TimeoutMillis), 1_000_000)
	}
	last := s.bids[0]
	measures := []workMeasure{coreTime, wallTime}
	scaled := func(m workMeasure, size build.Size, timeoutMillis int64) escrow.Credits {
		return scale(last.price, m(size, timeoutMillis), m(last.size, last.timeoutMillis))
	}
	for _, m := range measures {
		if s.explains(m, last) {
			return scale(s.rate, m(t.Size, t.TimeoutMillis), 1_000_000)
		}
	}
	if s.explains(limitTime, last) { // it was wary of another account, or more than a day ago
		return scale(s.rate, coreTime(t.Size, t.TimeoutMillis), 1_000_000)
	}
	for _, other := range s.bids[1:] {
		for _, m := range measures {
			miss := scaled(m, other.size, other.timeoutMillis) - other.price
			if other.price != last.price && max(miss, -miss) <= other.price/100 { // bids are rounded
				return scaled(m, t.Size, t.TimeoutMillis)
			}
		}
	}
	return last.price
}

// scale returns ⌈amount · num / den⌉, or more than any maximum price if that is out of range.
func scale(amount escrow.Credits, num, den int64) escrow.Credits {
	result, err := amount.MulDivCeil(num, max(1, den))
	if err != nil {
		return MaxAmount + 1
	}
	return result
}

// auctionPrice returns what the winner among the sellers will probably be paid: the lowest bid of a party that cannot
// win, but at most the maximum price. chance is the pool's setting of that name.
func auctionPrice(sellers []*seller, t *build.Terms, chance uint32) escrow.Credits {
	best := map[string]escrow.Credits{}
	for _, s := range sellers {
		bid := s.bid(t)
		if other, ok := best[s.domain]; bid <= t.Reserve && (!ok || bid < other) {
			best[s.domain] = bid
		}
	}
	bids := slices.Sorted(maps.Values(best))
	if len(bids) < 2 {
		return t.Reserve
	}
	return max(0, bids[min(max(1, int(chance)), len(bids)-1)])
}

// lowPriceWarning names the maximum price that a build needs if all sellers will probably ask for more than it offers.
// Otherwise it returns "".
func lowPriceWarning(sellers []*seller, t *build.Terms) string {
	lowest := slices.MinFunc(sellers, func(a, b *seller) int { return cmp.Compare(a.bid(t), b.bid(t)) }).bid(t)
	if lowest <= t.Reserve {
		return ""
	}
	return fmt.Sprintf("this build would probably find no builder. It offers at most %s credits, and the lowest bid will be about %s: give --max-price %[2]s or more", t.Reserve, lowest)
}

// sellersOf returns those of the workers that are present and have bid in the given sales. It returns none if the draft's price does not
// follow from the bids alone.
func (f *Farm) sellersOf(ctx context.Context, d *draft, workers []*gavelv1.Worker, sales []*gavelv1.Build) ([]*seller, error) {
	if d.rules.Lane != build.LaneSpot || len(d.terms.Value.Steps) != 1 || len(sales) == 0 {
		return nil, nil
	}
	pools, err := f.Farm().Pools(ctx, &gavelv1.PoolsRequest{ReadsRules: uint32(build.NewestRules)})
	if err != nil {
		return nil, err
	}
	rates := map[string]escrow.Credits{}
	for _, p := range pools.Pools {
		var pool build.Pool
		var market build.Market
		if wire.Decode(p.Rules, &pool) == nil && pool.Lane == build.LaneRate && wire.Decode(p.Market, &market) == nil {
			for _, ask := range market.Rates() {
				rates[string(ask.Worker[:])] = ask.Price
			}
		}
	}
	me, err := f.self.accountFor(ctx, sales...)
	if err != nil {
		return nil, err
	}
	recent := slices.DeleteFunc(slices.Clone(sales), func(b *gavelv1.Build) bool { return !me.owns(b) || b.SubmittedMillis < d.info.FarmMillis-waryMillis })
	return presentSellers(workers, d.rules.Domain, rates, sales, recent), nil
}

// bidsIn returns the bids in some sales, by the worker's name.
func bidsIn(sales []*gavelv1.Build) map[string][]pastBid {
	bids := map[string][]pastBid{}
	for _, b := range sales {
		size := build.Size{Millis: b.Size.GetMillis(), CPUMillis: b.Size.GetCpuMillis()}
		for _, bid := range b.Opened {
			if len(bid.Result) == 0 { // the price of a finished result says nothing about a new one
				bids[bid.Worker] = append(bids[bid.Worker], pastBid{escrow.Credits(bid.Price), size, b.LimitMillis})
			}
		}
	}
	return bids
}

// presentSellers joins the workers that take builds with their rates, by id, and with their bids in the sales. recent are
// the sales to the buyer's account that show whether a seller is wary.
func presentSellers(workers []*gavelv1.Worker, domain build.Domain, rates map[string]escrow.Credits, sales, recent []*gavelv1.Build) (sellers []*seller) {
	bids := bidsIn(sales)
	recentBids := bidsIn(recent)
	for _, w := range workers {
		if w.Absent || w.Draining || len(bids[w.Name]) == 0 {
			continue
		}
		s := &seller{domain: w.Operator, rate: rates[string(w.Id)], bids: bids[w.Name]}
		if own := recentBids[w.Name]; len(own) > 0 {
			s.wary = s.explains(limitTime, own[0]) && !s.explains(coreTime, own[0]) && !s.explains(wallTime, own[0])
		}
		if domain == build.DomainMachine {
			s.domain = w.Machine
		}
		sellers = append(sellers, s)
	}
	return sellers
}
