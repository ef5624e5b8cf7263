package build

import (
	"gavel/raftfsm/auction"
	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
)

// In a pool that pays by time, the builder's rate has two parts (RuleForgoneSeatsPaid):
//
//	rate = p + min(1, q) · (V − p)
//
// p is the second price of a core-second, and V is the validators' rate. q is the number of runs that a loser can expect
// as a validator: the sampling rate times the validators' runs, divided by the number of the other parties.
//
// A seller with the cost c expects q·(V − c) if she loses, and a winner is never drawn as a validator. With this rate she
// earns q·(V − c) + (1 − q)·(p − c) if she wins. That is more exactly if her cost is below the second price. Her own bid
// is not in the sum, so she does best to bid her cost. docs/spec/PROTOCOL.md, 9.1, has the reasons.

// BuilderPay says how a builder is paid in a pool that pays by time.
type BuilderPay struct {
	SecondPrice escrow.Credits // of a core-second
	Forgone     escrow.Credits // for each core-second, in place of the validations that the builder gives up
	// Flat does not depend on the time. It is what a score auction pays for speed, or below 0 if sellers pay for the work.
	Flat escrow.Credits
}

// Rate returns the builder's whole pay for a core-second. It is at most the validators' rate.
func (p BuilderPay) Rate() escrow.Credits { return p.SecondPrice + p.Forgone }

// ForgoneRate returns min(1, q)·(V − second), rounded up, for a build with terms t among so many parties.
func (r *RateRules) ForgoneRate(second escrow.Credits, t *Terms, parties int) escrow.Credits {
	others := int64(max(1, parties-1)) * draw.PPM
	rate, err := (r.ValidatorRate - second).MulDivCeil(min(t.ValidatorRuns()*int64(t.SamplePPM), others), others)
	must(err) // the share is at most one
	return rate
}

// BuilderPay returns the pay of the build's builder for a correct result, in a pool that pays by time. The build must
// have a builder. In a score auction the pay may still fall until the builder has finished.
func (b *Build) BuilderPay(p *Pool) BuilderPay {
	pay := BuilderPay{SecondPrice: b.Share}
	if p.Lane == LaneSpot {
		pay = b.splitPrice(p, b.capped(b.auctionPrice(b.Builder())), b.rivalPrice())
	}
	if b.Rules.Has(RuleForgoneSeatsPaid) {
		pay.Forgone = p.Rate.ForgoneRate(pay.SecondPrice, &b.Terms, int(b.Domains)) // Domains is fixed before any bid
	}
	return pay
}

// auctionPrice returns the second price of the build's auction (see ../auction/vickrey.go). In a pool that pays by time it
// is the price of the declared size.
func (b *Build) auctionPrice(a *Attempt) escrow.Credits {
	price, err := auction.Payment(b.PaidWorth(a), b.Reference, b.Terms.Reserve)
	must(err)
	return price
}

// rivalPrice returns the price of the bid whose score is the auction's reference. If several bids have that score, it is
// the highest of their prices. Without such a bid it is the maximum price.
func (b *Build) rivalPrice() escrow.Credits {
	price, found := b.Terms.Reserve, false
	for i := range b.Bids {
		bid := &b.Bids[i]
		rival := bid.Revealed && bid.Domain != b.Bids[b.Winner].Domain && b.Score(bid) == b.Reference
		if rival && (!found || b.countedPrice(bid) > price) {
			price, found = b.countedPrice(bid), true
		}
	}
	return price
}

// splitPrice turns a price for the declared size into a rate and a flat part. The part up to forWork pays for work, and
// the rest for speed. The rate is at most the validators', and whatever the work costs above that is not paid.
func (b *Build) splitPrice(p *Pool, price, forWork escrow.Credits) BuilderPay {
	forWork = min(price, forWork)
	if forWork <= 0 {
		return BuilderPay{Flat: price}
	}
	rate := RateOfPrice(forWork, p.Rate.Work(b.Terms.Size, b.Terms.Size.Millis))
	return BuilderPay{SecondPrice: min(rate, p.Rate.ValidatorRate), Flat: price - forWork}
}

// OwnBid returns the builder's own bid as its pay, in a pool that pays by time.
func (b *Build) OwnBid(p *Pool) BuilderPay {
	if p.Lane == LaneSpot {
		return b.splitPrice(p, b.Price, b.Price)
	}
	return BuilderPay{SecondPrice: b.Price}
}

// timedPrice returns what the builder's run earns with the given pay. It never exceeds the maximum price.
func (b *Build) timedPrice(p *Pool, pay BuilderPay) escrow.Credits {
	return min(b.runCost(p, pay.Rate(), b.Builder())+pay.Flat, b.Terms.Reserve)
}
