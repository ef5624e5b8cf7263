package build

import (
	"fmt"

	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// flagSettings is the bit of a pool's lane byte that says that its Settings follow.
const flagSettings = 0x80

// Settings are what a pool has in place of the farm's Params. Only under RulePoolSettings.
type Settings struct {
	// OwnFees says that the three fees count, also where they are 0.
	OwnFees                                bool
	AuctioneerFee, ValidatorFee, UploadFee escrow.Credits
	// BiddingMillis is the time for bids or asks; 0 for the farm's.
	BiddingMillis int64
	// Chance is m: the builder is drawn among the m lowest bids, and paid the next. 0 stands for 1.
	Chance uint32
}

// Code is the canonical encoding.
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

// Bounds of a pool's settings.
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

// In returns the farm's constants as they hold in a pool.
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

// For returns the farm's constants as they hold for one build. A rate pool has no auctioneer, and its other
// fees are the validators' rate for the declared size.
func (p *Params) For(pool *Pool, t *Terms) *Params {
	if pool.Lane != LaneRate {
		return p.In(pool)
	}
	own := *p.In(pool)
	fee := pool.Rate.Cost(pool.Rate.ValidatorRate, t.Size, t.Size.Millis)
	own.AuctioneerFee, own.ValidatorFee, own.UploadFee = 0, fee, fee
	return &own
}

// KnownTo says that a version of the rules has the pool's lane and settings.
func (p *Pool) KnownTo(rules Rules) bool {
	if p.Lease.Deposit && !rules.Has(RuleLeaseDeposits) {
		return false
	}
	return (p.Lane != LaneRate || rules.Has(RuleRates)) && (p.Settings == Settings{} || rules.Has(RulePoolSettings))
}
