package attack

import (
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// coordinate simulates the honest coordinators. It sends the random values (beacons) that the state machine is waiting
// for, and the commands of the coordinators that run auctions.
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

// sign returns a made-up answer to the state machine's demand for a random value (a beacon). On a real farm that value
// is the coordinators' joint signature.
//
// The value differs between simulated runs. Within one run, an honest requester's build gets the same value whatever
// the colluders do. So a few runs are enough to show the effect of their moves.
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

// countEligible counts the operators that can validate a forged build, just before its validators are drawn. It sets j.able and
// j.oursAble.
func (p *play) countEligible(b *build.Build, j *job) {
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

// openCommitments sends the commands that open a build's commitments, once the build allows that.
func (p *play) openCommitments(b *build.Build, j *job) {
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

// confirmStored sends the coordinators' confirmation that an uploader's outputs are stored. It also lists the workers that did
// not have the outputs' bytes.
func (p *play) confirmStored(b *build.Build, j *job, uploader *build.Attempt) {
	m := build.Checked{Vouched: p.vouched(b.ID, uploader.Lease(b.ID), b.Delivered)}
	for _, i := range b.Salted(&p.pool) {
		m.Attempts = uint32(len(b.Attempts))
		if j.task(int(i)).unfounded {
			m.Lacking = append(m.Lacking, i)
		}
	}
	p.command(build.ID{}, build.TypeStored, &m, nil)
}

// vouched returns a statement about a digest of the build `of`, with every coordinator listed as vouching for it. The
// simulation needs no real signatures, so the statement has none.
func (p *play) vouched(of, lease, digest build.ID) build.Vouched {
	v := build.Vouched{Build: of, Lease: lease, Digest: digest}
	for i := range p.genesis.Coordinators {
		v.Vouches = append(v.Vouches, build.Vouch{Coordinator: p.genesis.Coordinators[i].ID})
	}
	return v
}

// sealed is a dummy for the copies of a worker's secret that a real worker encrypts, one for each coordinator. The
// simulation never decrypts them.
var sealed = wire.Encode(&build.Lodgement{Sealed: [][]byte{{1}, {1}, {1}}})
