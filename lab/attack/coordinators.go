package attack

import (
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// coordinate plays the honest coordinators: they sign the beacons that the state demands, conduct auctions,
// open commitments that are due and store uploads.
func (p *play) coordinate() {
	for _, d := range p.state.Demands() {
		if d.Purpose != build.PurposeCertificate { // nobody reads the log of a play
			p.command(build.ID{}, build.TypeBeacon, p.sign(d), nil)
		}
	}
	for i := range p.genesis.Coordinators {
		id := p.genesis.Coordinators[i].ID
		for _, a := range p.state.AuctioneerDuties(id) {
			p.command(id, build.TypeAuctioneer, &a, nil)
		}
	}
}

// sign makes up the group's signature. Another play has others, and so other draws. The builds of
// honest requesters have the same draws whatever the coalition does, so that few plays show what
// its doing changes.
func (p *play) sign(d raftfsm.Demand) *build.Beacon {
	m := &build.Beacon{Purpose: d.Purpose, Build: d.Build, Round: d.Round}
	of := "market"
	if j := p.jobs[d.Build]; j != nil {
		of = j.label
	}
	seed := p.random(d.Purpose, of, d.Round)
	copy(m.Signature[:], seed[:])
	return m
}

// weigh counts who can validate a build whose validators are about to be drawn.
func (p *play) weigh(b *build.Build, j *job) {
	if b.State != build.Committed || j.able > 0 || !j.forged {
		return
	}
	var counted string // the last domain; the list is sorted by them
	for _, c := range b.Eligible {
		w, _ := p.state.Worker(c.Worker)
		a, _ := p.state.Ledger().Account(c.Worker)
		if w.Absent || a.Stake < b.Stake || c.Domain == b.Builder().Domain || c.Domain == counted {
			continue
		}
		counted = c.Domain
		j.able++
		if p.workers[p.byID[c.Worker]].ours {
			j.oursAble++
		}
	}
}

// open proposes the openings of a build that may be seen now.
func (p *play) open(b *build.Build, j *job) {
	if len(b.OpenNow()) == 0 {
		return
	}
	for i := range b.Attempts {
		a, t := &b.Attempts[i], j.task(i)
		switch {
		case a.State != build.AttemptCommitted || t.opened:
			continue
		case t.garbage:
			v := p.vouched(b.ID, a.Lease(b.ID), a.Commitment)
			p.command(build.ID{}, build.TypeMismatch, &v, nil)
		default:
			p.command(build.ID{}, build.TypeOpening, &build.OpeningOf{Build: b.ID, Lease: a.Lease(b.ID), Opening: t.opening}, nil)
		}
		t.opened = true
	}
}

// store says that an uploader's outputs are stored, and which workers did not have their bytes.
func (p *play) store(b *build.Build, j *job, uploader *build.Attempt) {
	m := build.Checked{Vouched: p.vouched(b.ID, uploader.Lease(b.ID), b.Delivered)}
	for _, i := range b.Salted(&p.pool) {
		m.Attempts = uint32(len(b.Attempts))
		if j.task(int(i)).unfounded {
			m.Lacking = append(m.Lacking, i)
		}
	}
	p.command(build.ID{}, build.TypeStored, &m, nil)
}

// vouched is signed by all coordinators.
func (p *play) vouched(of, lease, digest build.ID) build.Vouched {
	v := build.Vouched{Build: of, Lease: lease, Digest: digest}
	for i := range p.genesis.Coordinators {
		v.Vouches = append(v.Vouches, build.Vouch{Coordinator: p.genesis.Coordinators[i].ID})
	}
	return v
}

// sealed stands for an opening that is encrypted to each coordinator.
var sealed = wire.Encode(&build.Lodgement{Sealed: [][]byte{{1}, {1}, {1}}})
