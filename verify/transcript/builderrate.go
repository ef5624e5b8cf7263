package transcript

import (
	"math/big"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// This file computes the builder's pay in a pool that pays by time, and fits the fees into the budget (PROTOCOL 9.1).

// timedPrice returns the pay of the builder w for a correct result. Its rate is the second price, plus the pay for the
// validations that it gives up.
func (j *judge) timedPrice(w indexedAttempt) escrow.Credits {
	rate, flat := j.b.Share, escrow.Credits(0)
	if j.timedSpot() {
		price := j.auctionPrice(w)
		rate, flat = j.rateOf(price, min(price, j.rivalPrice(w)))
	}
	return min(j.b.Terms.Reserve, j.cost(rate+j.forgone(rate), j.paidTime(w))+flat)
}

// timedBid returns the pay of the builder w at its own bid, without anything for the validations that it gives up.
func (j *judge) timedBid(w indexedAttempt) escrow.Credits {
	rate, flat := j.b.Price, escrow.Credits(0)
	if j.timedSpot() {
		rate, flat = j.rateOf(j.b.Price, j.b.Price)
	}
	return min(j.b.Terms.Reserve, j.cost(rate, j.paidTime(w))+flat)
}

// rateOf splits an auction's price, of which forWork pays for the declared size. That part becomes the highest rate at which
// the declared size costs no more, but at most the validators' rate. The rest is paid flat. If the work has no price above
// 0, the whole price is flat.
func (j *judge) rateOf(price, forWork escrow.Credits) (rate, flat escrow.Credits) {
	if forWork <= 0 {
		return 0, price
	}
	fits := func(rate int64) bool { return j.cost(escrow.Credits(rate), j.b.Terms.Size.Millis) <= forWork }
	return escrow.Credits(largest(int64(j.t.Pool.Rate.ValidatorRate), fits)), price - forWork
}

// rivalPrice returns the highest price among the other parties' bids whose score is the auction's reference. If there is no
// such bid, it returns the reserve price.
func (j *judge) rivalPrice(w indexedAttempt) escrow.Credits {
	var prices []escrow.Credits
	for _, s := range j.ranking() {
		if s.domain != w.Domain && s.score == j.b.Reference {
			prices = append(prices, j.rankingPrice(&j.b.Bids[s.index]))
		}
	}
	if len(prices) == 0 {
		return j.b.Terms.Reserve
	}
	return slices.Max(prices)
}

// forgone returns ⌈min(1, q)·(V − p)⌉ for the second price p and the validators' rate V. q is the number of runs that a loser
// can expect: the sampling rate times the validators' runs, divided by the number of the other independent parties.
func (j *judge) forgone(p escrow.Credits) escrow.Credits {
	if !j.has(build.RuleForgoneSeatsPaid) {
		return 0
	}
	gap := j.t.Pool.Rate.ValidatorRate - p
	runs, others := j.validatorRuns()*int64(j.b.Terms.SamplePPM), max(1, int64(j.b.Domains)-1)*ppm
	if runs >= others {
		return gap
	}
	share := new(big.Int).Mul(big.NewInt(int64(gap)), big.NewInt(runs))
	share.Add(share, big.NewInt(others-1)).Div(share, big.NewInt(others))
	return escrow.Credits(share.Int64())
}

// fitFees lowers the fees that escrow must pay to the amount `left`. The auctioneer and the first round come first, and a
// dispute gets what they leave. Within each of the two groups, all fees fall in the same proportion, rounded down.
func fitFees(dues []movement, left escrow.Credits) {
	rest := big.NewInt(int64(max(0, left)))
	for _, dispute := range []bool{false, true} {
		sum := new(big.Int)
		for _, d := range dues {
			if disputed(d.purpose) == dispute {
				sum.Add(sum, big.NewInt(int64(d.amount)))
			}
		}
		if sum.Cmp(rest) <= 0 {
			rest.Sub(rest, sum)
			continue
		}
		for i := range dues {
			if d := &dues[i]; disputed(d.purpose) == dispute {
				share := new(big.Int).Mul(big.NewInt(int64(d.amount)), rest)
				d.amount = escrow.Credits(share.Div(share, sum).Int64())
			}
		}
		rest.SetInt64(0)
	}
}
