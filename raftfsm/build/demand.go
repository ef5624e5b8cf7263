package build

import "gavel/raftfsm/draw"

// Demand names a beacon signature that a state waits for, on
// H("draw" ‖ cluster ‖ purpose ‖ build ‖ round).
type Demand struct {
	Purpose string
	Round   uint64
}

// The purposes of the beacon.
const (
	PurposeAuctioneer = "auctioneer"
	PurposeAward      = "award"
	PurposeBuilder    = "builder"
	PurposeSample     = "sample"
	PurposeSeats      = "seats"
)

// Demand returns the signature that the build waits for, if any. Builds of a batch pool
// have none of their own for sampling and validators; their market's signature serves
// them all.
func (b *Build) Demand(lane Lane) (Demand, bool) {
	number := uint64(b.AuctionNumber) << 32
	switch {
	case b.State == Queued && b.Dispatched && (lane.Draws() || lane == LaneRate):
		return Demand{PurposeBuilder, number}, true
	case b.wantsAuctioneer() && b.Auctioneer == (ID{}):
		return Demand{PurposeAuctioneer, number | uint64(b.AuctioneerRound)}, true
	case b.State == Revealing && b.RevealsDone && b.awaitsLots():
		return Demand{PurposeAward, number}, true
	case b.State == Challenged:
		return Demand{PurposePanel, 0}, true
	case lane == LaneBatch:
		return Demand{}, false
	case b.State == Committed && b.Terms.SamplePPM < draw.PPM && b.Sampling == 0:
		return Demand{PurposeSample, 0}, true
	case b.State == Committed:
		return Demand{PurposeSeats, 0}, true
	}
	return Demand{}, false
}

func (b *Build) wantsAuctioneer() bool {
	return b.State == Queued && b.Dispatched || b.State == Bidding || b.State == Revealing
}

// Drawn applies the signature that Demand asked for; the caller has verified
// it. Seed is its SHA-256.
func (b *Build) Drawn(e *Env, d Demand, signature [48]byte, seed [32]byte) {
	b.proven(b.ID, d, signature)
	switch d.Purpose {
	case PurposeAuctioneer:
		b.Auctioneer = b.drawAuctioneer(e, seed)
	case PurposeAward:
		b.Sigma = signature
	case PurposeBuilder:
		if e.Pool.Lane == LaneRate {
			b.drawRate(e, signature, seed)
		} else {
			b.drawBuilder(e, seed)
		}
	case PurposeSample:
		b.sample(seed)
	case PurposeSeats:
		b.drawSeats(e, seed)
	case PurposePanel:
		b.drawPanel(e, seed)
	}
	b.arm(e)
}
