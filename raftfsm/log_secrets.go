package raftfsm

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Secret identifies data that coordinators know and others must not see yet. The data is either the bids
// and results of a build that has no verdict, or the asks (workers' price offers) in one epoch of a batch
// pool.
type Secret struct {
	Subject ID     // the build, or the market
	Epoch   uint64 // the market's epoch; 0 for a build
}

// Code encodes or decodes the value in its canonical form.
func (x *Secret) Code(c *wire.Coder) { c.Bytes32(&x.Subject); c.U64(&x.Epoch) }

// secretBuild reports whether a build's Raft entries must still be hidden from readers of the log. That is the case
// from the time its bids or results are revealed until its verdict. A challenge is hidden from its start, because a
// panel member that knew the challenged result could copy that result instead of building.
func secretBuild(b *build.Build) bool {
	return b.Verdict == 0 && (b.State >= build.Revealing && b.State <= build.Panel || b.Contest != nil)
}

// secrets lists the builds and market epochs whose data is still secret. The builds come first, sorted by id, and then
// the epochs, sorted by pool.
func (s *State) secrets() (out []Secret) {
	for _, b := range s.builds.liveByID() {
		if secretBuild(b) {
			out = append(out, Secret{Subject: b.ID})
		}
	}
	for _, m := range s.markets.inOrder() {
		if m.AsksOpen() {
			out = append(out, Secret{m.ID, m.Epoch.Number})
		}
	}
	return out
}

// Secret reports whether x is still secret.
func (s *State) Secret(x Secret) bool {
	if x.Epoch == 0 {
		b := s.builds.liveBuild(x.Subject)
		return b != nil && secretBuild(b)
	}
	name, _ := s.markets.poolOf(x.Subject)
	m, ok := s.markets.market(name)
	return ok && m.Epoch.Number == x.Epoch && m.AsksOpen()
}
