package display

import (
	"fmt"
	"strings"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// PaidByTime reports whether a build's pool pays every run for its time.
func PaidByTime(b *gavelv1.Build) bool { return b.GetValidatorRate() > 0 }

// DeclaredWork returns the core-seconds that a bid for the build is the price of, in millionths. It returns 0 if the
// build is not paid by time.
func DeclaredWork(b *gavelv1.Build) int64 {
	return b.GetPaidCpuMillis() * (b.GetFixedMillis() + b.GetSize().GetMillis())
}

// BidRate returns a bid or an ask for a build as the price of a core-second. It returns 0 if the build is not paid by
// time, and for a price of 0 or less, which does not depend on the time.
func BidRate(b *gavelv1.Build, price int64) escrow.Credits {
	if b.Lane == build.LaneRate.String() {
		return escrow.Credits(price)
	}
	return build.RateOfPrice(escrow.Credits(price), DeclaredWork(b))
}

// BidText formats a bid as its rate, such as "0.011 a core-second", or as its price if it has no rate.
func BidText(price int64, rate escrow.Credits) string {
	if rate > 0 {
		return rate.String() + " a core-second"
	}
	return escrow.Credits(price).String()
}

// PriceBasis names the rule that has set the price of a builder's core-second.
type PriceBasis string

// These are the values of PriceBasis.
const (
	SecondPrice    PriceBasis = "the second price"
	NextPrice      PriceBasis = "the next price"       // the builder was drawn among the best bids
	AuctionPrice   PriceBasis = "the auction's price"  // speed or a default has moved the price away from the rival's bid
	ValidatorsRate PriceBasis = "the validators' rate" // no rival asked less
	OwnBid         PriceBasis = "its own bid"          // nobody could confirm the result
)

// Noun returns the name without an article that a label does not need.
func (b PriceBasis) Noun() string { return strings.TrimPrefix(string(b), "the ") }

// BuilderRate is the pay of a builder in a pool that pays by time. Price and Forgone are paid for each core-second.
type BuilderRate struct {
	Price   escrow.Credits
	Basis   PriceBasis
	Forgone escrow.Credits // in place of the validations that the builder gives up
	Flat    escrow.Credits // for speed in a score auction, or below 0 if the builder pays for the work
}

// BuilderRateOf returns the pay of a build's builder. It returns nil if the build has no builder or is not paid by time.
func BuilderRateOf(b *gavelv1.Build) *BuilderRate {
	if !PaidByTime(b) || b.Winner == "" {
		return nil
	}
	if b.Verdict == build.NonDeterministic.String() || b.Verdict == build.EnvironmentDependent.String() {
		return &BuilderRate{Price: min(BidRate(b, b.Price), escrow.Credits(b.ValidatorRate)), Basis: OwnBid, Flat: escrow.Credits(min(0, b.Price))}
	}
	r := &BuilderRate{Price: escrow.Credits(b.Rate - b.ForgoneRate), Basis: SecondPrice, Forgone: escrow.Credits(b.ForgoneRate), Flat: escrow.Credits(b.FlatPay)}
	switch {
	case r.Price == escrow.Credits(b.ValidatorRate):
		r.Basis = ValidatorsRate
	case b.GetScoring().GetFalls(), len(b.Defaulted) > 0 && b.Lane == build.LaneSpot.String():
		r.Basis = AuctionPrice
	case b.GetScoring().GetChance() > 1 && b.Bids > 2: // one bid stays out of the draw, and sets the price
		r.Basis = NextPrice
	}
	return r
}

// Rate returns the builder's whole pay for a core-second.
func (r *BuilderRate) Rate() escrow.Credits { return r.Price + r.Forgone }

// String returns a clause with the rate and its terms, such as "its rate is 0.0152: the second price, 0.012, plus 0.0032
// for the validations that it gives up".
func (r *BuilderRate) String() string {
	text := fmt.Sprintf("its rate is %s, %s", r.Basis, r.Price)
	switch {
	case r.Forgone > 0:
		text = fmt.Sprintf("its rate is %s: %s, %s, plus %s for the validations that it gives up", r.Rate(), r.Basis, r.Price, r.Forgone)
	case r.Basis == ValidatorsRate:
		text += ", which is the highest rate"
	case r.Basis == OwnBid:
		text += ", because its result is not confirmed"
	}
	switch {
	case r.Flat > 0:
		text += fmt.Sprintf("; it also earns %s for its speed", r.Flat)
	case r.Flat < 0:
		text += fmt.Sprintf("; it pays %s for the work", -r.Flat)
	}
	return text
}
