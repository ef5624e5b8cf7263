package build

import (
	"fmt"

	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// flagSettings is a bit in the encoded lane of a pool. If it is set, the pool's Settings follow.
const flagSettings = 0x80

// Settings override some of the farm's Params for one pool. They exist only under RulePoolSettings.
type Settings struct {
	// OwnFees is true if the pool uses the three fees below in place of the farm's fees, even if they are 0.
	OwnFees                                bool
	AuctioneerFee, ValidatorFee, UploadFee escrow.Credits
	// BiddingMillis is the length of the period for bids or asks. 0 means the farm's value.
	BiddingMillis int64
	// Chance is the number of lowest bids among which the builder is drawn. The builder is paid the lowest bid that was
	// left out of the draw. 0 means 1, which is the plain second-price auction.
	Chance uint32
}

// Code encodes or decodes the value in its canonical form.
func (s *Settings) Code(c *wire.Coder) {
	c.Bool(&s.OwnFees)
	if s.OwnFees {
		s.AuctioneerFee.Code(c)
		s.ValidatorFee.Code(c)
		s.UploadFee.Code(c)
	}
	c.I64(&s.BiddingMillis)
	c.U32(&s.Chance)
	if c.Err() == nil && *s == (Settings{}) {
		c.Refuse("empty settings must be omitted")
	}
}

// These constants limit the fields of Settings.
const (
	maxFee           = 1 << 50 // as in Params
	maxBiddingMillis = 600_000
)

func (s *Settings) validate(lane Lane) error {
	switch {
	case *s == Settings{}:
	case lane == LaneHouse:
		return fmt.Errorf("a private pool has no fees and no bids, so it accepts no fee or bidding settings")
	case s.OwnFees && lane == LaneRate:
		return fmt.Errorf("a rate pool cannot set its own fees: they are computed from the validators' rate")
	case !s.OwnFees && s.AuctioneerFee|s.ValidatorFee|s.UploadFee != 0:
		return fmt.Errorf("the settings specify fees, but the pool is set to use the farm's fees")
	case min(s.AuctioneerFee, s.ValidatorFee, s.UploadFee) < 0 || max(s.AuctioneerFee, s.ValidatorFee, s.UploadFee) > maxFee:
		return fmt.Errorf("a fee is out of range: want 0 to %s credits", escrow.Credits(maxFee))
	case s.BiddingMillis < 0 || s.BiddingMillis > maxBiddingMillis:
		return fmt.Errorf("the time for bids is %d ms, want at most %d", s.BiddingMillis, maxBiddingMillis)
	case s.Chance > 1 && !lane.Auctions() && lane != LaneRate:
		return fmt.Errorf("the equal chance setting (--chance) needs the lane spot, lease or rate, not %v", lane)
	case s.Chance >= MaxInvited:
		return fmt.Errorf("the equal chance setting (--chance) is %d, want at most %d", s.Chance, MaxInvited-1)
	}
	return nil
}

// In returns the farm's parameters, with a pool's Settings applied.
func (p *Params) In(pool *Pool) *Params {
	s := &pool.Settings
	if !s.OwnFees && s.BiddingMillis == 0 {
		return p
	}
	own := *p
	if s.OwnFees {
		own.AuctioneerFee, own.ValidatorFee, own.UploadFee = s.AuctioneerFee, s.ValidatorFee, s.UploadFee
	}
	if s.BiddingMillis > 0 {
		own.BiddingMillis = s.BiddingMillis
	}
	return &own
}

// For returns the farm's parameters as they apply to one build in a pool. If the pool pays by time, the validator's fee
// and the upload fee are the cost of the build's declared size at the validators' rate. A rate pool has no auctioneer,
// so that fee is 0.
func (p *Params) For(pool *Pool, t *Terms) *Params {
	if !pool.PaysByTime() {
		return p.In(pool)
	}
	own := *p.In(pool)
	own.ValidatorFee = pool.Rate.Cost(pool.Rate.ValidatorRate, t.Size, t.Size.Millis)
	own.UploadFee = own.ValidatorFee
	if pool.Lane == LaneRate {
		own.AuctioneerFee = 0
	}
	return &own
}

// KnownTo reports whether a pool with this lane and these settings can be created under the given rules. A spot pool
// is never created with a Rate, because it gets one from Under.
func (p *Pool) KnownTo(rules Rules) bool {
	if p.timedAuctions() || p.Lease.Deposit && !rules.Has(RuleLeaseDeposits) {
		return false
	}
	return (p.Lane != LaneRate || rules.Has(RuleRates)) && (p.Settings == Settings{} || rules.Has(RulePoolSettings))
}
