package build

import (
	"gavel/raftfsm/draw"
	"gavel/raftfsm/wire"
)

// The beacon is a threshold signature of the coordinators, which nobody can predict or choose. Each draw of a build takes its
// seed from such a signature.

// Demand identifies a beacon signature that a build or a market waits for. The signed message is H("draw" ‖ cluster
// ‖ purpose ‖ build ‖ round).
type Demand struct {
	Purpose string
	Round   uint64
}

// These are the purposes for which a build requests a beacon signature.
const (
	PurposeAuctioneer = "auctioneer"
	PurposeAward      = "award"
	PurposeBuilder    = "builder"
	PurposeSample     = "sample"
	PurposeSeats      = "seats"
)

// Demand returns the beacon signature that the build waits for, if any. A build of a batch pool requests no signature
// of its own for sampling and for drawing validators. It shares its market's signature with other builds.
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

// Drawn carries out the random draw d, such as that of the validators, now that the coordinators' signature for it has
// arrived. d is the request that [Build.Demand] returned. The caller must have verified the signature. The seed is the
// SHA-256 of the signature.
func (b *Build) Drawn(e *Env, d Demand, signature [48]byte, seed [32]byte) {
	b.recordDraw(b.ID, d, signature)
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
	b.updateActDeadline(e)
}

// Seal selects the committed builds of a batch pool whose validators will be drawn from the next shared beacon
// signature. It does nothing while an earlier signature is still pending.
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

// drawSealed draws the validators for several builds of a batch pool from one signature of the coordinators. The builds
// are those that [Market.Seal] selected when the signature was requested. For a build that is checked only by random
// sample, it first draws whether the build gets validators at all.
func (m *Market) drawSealed(e *Env, d Demand, signature [48]byte, randomness [32]byte) {
	m.Sealing = false
	for _, b := range e.Committed() {
		if b.State != Committed || b.Seal != m.Seals {
			continue
		}
		b.recordDraw(m.ID, d, signature)
		if b.Terms.SamplePPM < draw.PPM && b.Sampling == 0 {
			b.sample(SealSeed(randomness, b.ID, PurposeSample))
		}
		if b.State == Committed {
			b.drawSeats(e.forBuild(b), SealSeed(randomness, b.ID, PurposeSeats))
		}
		e.Build(b.ID)
	}
}

// SealSeed returns the seed for one draw of a build in a batch pool, derived from the shared signature: H("seal" ‖
// randomness ‖ build ‖ purpose).
func SealSeed(randomness [32]byte, build ID, purpose string) [32]byte {
	return wire.NewHasher("seal").Fixed(randomness).Fixed(build).Text(purpose).Sum()
}
