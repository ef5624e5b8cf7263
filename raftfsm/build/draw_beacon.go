package build

import (
	"gavel/raftfsm/draw"
	"gavel/raftfsm/wire"
)

// The beacon is a threshold signature of the coordinators, which nobody can predict or choose. Each draw of a build takes its
// seed from such a signature.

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

// Seal fixes which committed builds share the next signature for their draws.
func (m *Market) Seal(e *Env, committed []*Build) {
	if m.Sealing {
		return
	}
	for _, b := range committed {
		if b.State != Committed || b.Seal != 0 {
			continue
		}
		if !m.Sealing {
			e.Touch()
			m.Sealing = true
			m.Seals++
		}
		b.Seal = m.Seals
		e.Build(b.ID)
	}
}

// unseal makes the draws of the builds that share the last signature.
func (m *Market) unseal(e *Env, d Demand, signature [48]byte, randomness [32]byte) {
	m.Sealing = false
	for _, b := range e.Committed() {
		if b.State != Committed || b.Seal != m.Seals {
			continue
		}
		b.proven(m.ID, d, signature)
		if b.Terms.SamplePPM < draw.PPM && b.Sampling == 0 {
			b.sample(SealSeed(randomness, b.ID, PurposeSample))
		}
		if b.State == Committed {
			b.drawSeats(e.forBuild(b), SealSeed(randomness, b.ID, PurposeSeats))
		}
		e.Build(b.ID)
	}
}

// SealSeed is the seed of a draw of a batch build:
// H("seal" ‖ randomness ‖ build ‖ purpose).
func SealSeed(randomness [32]byte, build ID, purpose string) [32]byte {
	return wire.NewHasher("seal").Fixed(randomness).Fixed(build).Text(purpose).Sum()
}
