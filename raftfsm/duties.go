package raftfsm

import (
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
)

// Demand is a beacon signature that the state asks for.
type Demand struct {
	Purpose string
	Build   ID
	Round   uint64
}

// Message returns the message that the group signs for the demand.
func (d Demand) Message(cluster ID) []byte {
	return beacon.Message(cluster, d.Purpose, d.Build, d.Round)
}

// Demands lists the signatures that the state asks for, in this order: those for builds (oldest first),
// those for markets (by pool), the certificates of settled builds, and the signature for a new group key.
// A coordinator signs nothing else.
func (s *State) Demands() []Demand {
	var out []Demand
	for _, b := range s.builds.coordinated() {
		pool, _ := s.markets.pool(b.Terms.Pool)
		if d, ok := b.Demand(pool.Lane); ok && (b.State != build.Challenged || !s.groupKeys.draining()) {
			out = append(out, Demand{d.Purpose, b.ID, d.Round})
		}
	}
	for _, k := range s.markets.inOrder() {
		if d, ok := k.Demand(); ok {
			out = append(out, Demand{d.Purpose, k.ID, d.Round})
		}
	}
	for _, o := range s.oldGroups.all() {
		if d, ok := o.certificateDemand(); ok {
			out = append(out, d)
		}
	}
	for _, demand := range []func() (Demand, bool){s.evidence.certificateDemand, s.groupKeys.handoverDemand} {
		if d, ok := demand(); ok {
			out = append(out, d)
		}
	}
	return out
}

// AuctioneerDuties lists a coordinator's current duties in the auctions for
// which it was drawn as auctioneer.
func (s *State) AuctioneerDuties(coordinator ID) []build.Auctioneer {
	var out []build.Auctioneer
	for _, b := range s.builds.coordinated() {
		if act, ok := b.Act(); ok && b.Auctioneer == coordinator {
			out = append(out, build.Auctioneer{Build: b.ID, Auction: b.Auction(), Act: act})
		}
	}
	return out
}

// OpeningDuty is a worker's encrypted opening. A coordinator may now decrypt the opening and propose it to
// Raft.
type OpeningDuty struct {
	Build, Lease, Worker, Commitment ID
	Lodged                           []byte
	Rules                            build.Rules // the build's rules
}

// Openings lists the encrypted openings that may be decrypted now. An opening may be decrypted once every
// worker in the same round has committed to a result.
func (s *State) Openings() []OpeningDuty {
	var out []OpeningDuty
	for _, b := range s.builds.coordinated() {
		for _, a := range b.OpenNow() {
			out = append(out, OpeningDuty{b.ID, a.Lease(b.ID), a.Worker, a.Commitment, a.Lodged, b.Rules})
		}
	}
	return out
}
