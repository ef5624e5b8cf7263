package bestresponse

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
	"gavel/worker"
)

// luck chooses the outcome of a play's draws.
type luck struct {
	sampled   bool // the build is validated
	validator int  // this seller validates, unless she builds or takes no part
	// A large market invites only some sellers to an auction. The draw must invite these, and must leave out the first of
	// those. The others of those pass if they are invited, because a search for such a draw would take too long.
	invited, uninvited []int
}

// play is one build, from its submission to its settlement. All sellers do their work honestly.
type play struct {
	*market
	farm
	luck
	rates []escrow.Credits // that the sellers state
	id    build.ID         // of the build
	// eligible are the sellers of the build's draws. A settled build has forgotten them.
	eligible []build.Candidate
}

// maxSteps is far more than a build needs.
const maxSteps = 100

// settle plays the market's build, and returns the farm after the settlement.
func (m *market) settle(rates []escrow.Credits, l luck) *play {
	p := &play{market: m, luck: l, rates: rates}
	p.farm = farm{Replay: must(raftfsm.Rehearse(m.genesis, m.snapshot)), index: 1_000, requests: 1_000}
	p.stateRates()
	p.send(m.buyer, build.TypeSubmit, &build.Submit{Terms: m.terms})
	p.id = p.apply()[0].Subject
	for range maxSteps {
		if p.build().State == build.Settled {
			return p
		}
		if b := p.build(); b.State == build.Committed {
			p.eligible = b.Eligible
		}
		p.coordinate()
		p.work()
		if p.apply() == nil {
			p.awaitDeadline()
		}
	}
	panic(fmt.Sprintf("the build stays %v: %s", p.build().State, p.build().Reason))
}

func (p *play) build() *build.Build {
	b, _ := p.State().Build(p.id)
	return b
}

func (p *play) pool() *build.Pool {
	pool, _ := p.State().Pool(poolName)
	return pool
}

func (p *play) awaitDeadline() {
	at, _ := p.State().NextDeadline()
	p.wait(max(1, at-p.State().Now()))
}

// config returns the configuration of a seller's worker.
func (p *play) config(seller int) *worker.Config {
	return &worker.Config{Rate: new(worker.Amount(p.rates[seller]))}
}

// optsOut reports whether a worker registers its rate, because that is above the pay of a spot pool's validators.
func (m *market) optsOut(rate escrow.Credits) bool {
	return m.lane == build.LaneSpot && rate > build.DefaultSpotRate
}

// stateRates sends what workers say before any build: a rate that opts out, and sealed asks.
func (p *play) stateRates() {
	pool := p.pool()
	for i, id := range p.ids {
		if p.optsOut(p.rates[i]) {
			offer := p.offers[i]
			offer.Stake, offer.Rate = 0, p.rates[i]
			p.send(id, build.TypeRegister, &offer)
		}
		if pool.Lane.Asks() {
			sealed := build.AskCommitment(p.cluster, build.MarketID(p.cluster, poolName), 1, id, p.ask(i), 1, build.ID{})
			p.send(id, build.TypeAsk, &build.PlaceAsk{Pool: poolName, Epoch: 1, Commitment: sealed})
		}
	}
	p.apply()
}

// ask returns a seller's price in a rate or batch pool.
func (p *play) ask(seller int) escrow.Credits {
	if p.lane == build.LaneRate {
		return *p.config(seller).CoreSecondRate()
	}
	price, _, err := p.config(seller).BatchAsk(false)
	return must(price, err)
}

// bid returns a seller's price in the build's auction.
func (p *play) bid(seller int) escrow.Credits {
	t := &p.terms
	a := &gavelv1.Auction{
		Rules: uint32(p.rules), TimeoutMillis: t.TimeoutMillis, Reserve: int64(t.Reserve),
		Size: &gavelv1.Size{Millis: t.Size.Millis, CpuMillis: t.Size.CPUMillis, MemoryBytes: t.Size.MemoryBytes},
	}
	if pool := p.pool(); pool.PaysByTime() {
		a.Work = pool.Rate.Work(t.Size, t.Size.Millis)
	}
	return must(p.config(seller).Bid(a))
}

// coordinate queues the coordinator's signatures for draws, and its commands as the auctioneer.
func (p *play) coordinate() {
	for _, d := range p.State().Demands() {
		if d.Purpose == build.PurposeCertificate { // nobody reads the log
			continue
		}
		m := &build.Beacon{Purpose: d.Purpose, Build: d.Build, Round: d.Round}
		for n := uint64(1); !p.isLucky(d, m.Signature); n++ {
			binary.BigEndian.PutUint64(m.Signature[:], n)
		}
		p.send(build.ID{}, build.TypeBeacon, m)
	}
	coordinator := p.genesis.Coordinators[0].ID
	for _, a := range p.State().AuctioneerDuties(coordinator) {
		p.send(coordinator, build.TypeAuctioneer, &a)
	}
}

// isLucky reports whether a signature gives a draw the outcome that the play's luck has chosen.
func (p *play) isLucky(d raftfsm.Demand, signature [48]byte) bool {
	b, seed := p.build(), sha256.Sum256(signature[:])
	switch {
	case d.Purpose == build.PurposeAuctioneer && len(p.invited)+len(p.uninvited) > 0:
		names := draw.Domains(wire.NewHasher("invite").Var(signature[:]).U64(0).Sum(), p.candidates)[:build.MaxInvited]
		return p.isLuckyInvitation(func(seller int) bool { return p.among(names, seller) })
	case b.State != build.Committed:
		return true
	case d.Purpose == build.PurposeSample:
		return draw.Sampled(seed, uint64(b.Terms.SamplePPM)) == p.sampled
	case p.lane == build.LaneBatch:
		seed = build.SealSeed(seed, b.ID, build.PurposeSeats)
	}
	others := slices.DeleteFunc(slices.Clone(b.Eligible), func(c build.Candidate) bool { return c.Worker == b.Builder().Worker })
	return !p.among(others, p.validator) || p.among(draw.Domains(seed, others)[:b.Terms.Validators], p.validator)
}

func (l luck) isLuckyInvitation(invites func(seller int) bool) bool {
	leavesOut := func(seller int) bool { return !invites(seller) }
	return !slices.ContainsFunc(l.invited, leavesOut) && (len(l.uninvited) == 0 || leavesOut(l.uninvited[0]))
}

func (m *market) among(names []build.Candidate, seller int) bool {
	return slices.ContainsFunc(names, func(c build.Candidate) bool { return c.Worker == m.ids[seller] })
}

// work queues the sellers' next commands.
func (p *play) work() {
	b := p.build()
	asks, _ := p.State().Market(poolName)
	for i, id := range p.ids {
		if asks.Epoch.MustOpen(id) {
			p.send(id, build.TypeOpenAsk, &build.OpenAsk{Pool: poolName, Epoch: 1, Price: p.ask(i), Capacity: 1})
		}
	}
	switch {
	case b.State == build.Bidding && !b.BiddingDone:
		p.placeBids(b)
	case b.State == build.Revealing && !b.RevealsDone:
		for _, bid := range b.Bids {
			if !bid.Revealed {
				p.send(bid.Worker, build.TypeReveal, &build.Reveal{Build: b.ID, Auction: b.Auction(), Price: p.bid(p.seller(bid.Worker)), FinishMillis: p.takes.Milliseconds()})
			}
		}
	case b.State.Delivering():
		lease := b.Attempts[b.Uploader].Lease(b.ID)
		stored := &build.Checked{Build: b.ID, Lease: lease, Digest: b.Delivered, Vouches: []build.Vouch{{Coordinator: p.genesis.Coordinators[0].ID}}}
		if len(b.Salted(p.pool())) > 0 {
			stored.Attempts = uint32(len(b.Attempts))
		}
		p.send(build.ID{}, build.TypeStored, stored)
	default:
		p.run(b)
	}
}

func (p *play) placeBids(b *build.Build) {
	if !p.isLuckyInvitation(func(seller int) bool { return b.MayBid(p.ids[seller]) }) {
		panic(fmt.Sprintf("the farm invites other sellers than those of %+v", p.luck))
	}
	for i, id := range p.ids {
		switch price := p.bid(i); {
		case !b.MayBid(id):
		case price > b.Terms.Reserve, slices.Contains(p.uninvited, i):
			p.send(id, build.TypePass, &build.Pass{Build: b.ID, Auction: b.Auction()})
		default:
			sealed := build.BidCommitment(p.cluster, b.Auction(), id, price, p.takes.Milliseconds(), build.ID{}, build.ID{})
			p.send(id, build.TypeBid, &build.PlaceBid{Build: b.ID, Auction: b.Auction(), Commitment: sealed})
		}
	}
}

// run carries out the build's new assignments side by side, or else opens the commitments.
func (p *play) run(b *build.Build) {
	millis := p.takes.Milliseconds()
	opening := build.Opening{Summary: build.Summary{Status: build.StatusExited, Content: build.ID{1}, ManifestBytes: 100, OutputBytes: 10}, FinishedWallMillis: millis}
	opening.Work.Millis = uint32(millis)
	var running []build.Attempt
	for _, a := range b.Attempts {
		switch {
		case a.Active():
			running = append(running, a)
			p.send(a.Worker, build.TypeStart, &build.LeaseRef{Build: b.ID, Lease: a.Lease(b.ID)})
		case a.State == build.AttemptCommitted && len(b.OpenNow()) > 0:
			p.send(build.ID{}, build.TypeOpening, &build.OpeningOf{Build: b.ID, Lease: a.Lease(b.ID), Opening: opening})
		}
	}
	if len(running) > 0 {
		p.wait(millis)
	}
	for _, a := range running {
		lodged := wire.Encode(&build.Lodgement{Sealed: [][]byte{{1}}})
		p.send(a.Worker, build.TypeCommit, &build.Commit{Build: b.ID, Lease: a.Lease(b.ID), Lodged: lodged, Commitment: opening.Commitment(p.cluster, a.Worker, b.ID)})
	}
}

// pay returns what the build has added to a seller's credits.
func (p *play) pay(seller int) escrow.Credits {
	a, _ := p.State().Ledger().Account(p.ids[seller])
	return a.Available + a.Held + a.Stake - balance
}
