package attack

import (
	"slices"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// scheduleMoves schedules the moves of a coalition's strategy.
func (p *play) scheduleMoves(s Strategy) {
	for _, m := range s {
		if m.Verb.setsScene() {
			continue
		}
		n, between := m.repeated()
		for i := range n {
			p.at(m.At()+i*between, func() { p.move(m) })
		}
	}
}

// move carries out one command or order.
func (p *play) move(m Move) {
	p.note("the coalition: %s", m)
	switch m.Verb {
	case Submit:
		p.submitOurs(m)
	case Cancel:
		for _, b := range p.state.Live() {
			if p.jobs[b.ID].whose() == m.arg("of") {
				p.command(p.ours, build.TypeCancel, &build.Cancel{Build: b.ID}, nil)
			}
		}
	case Challenge:
		p.challenge(m.arg("of"), p.state.Now()+timeoutMillis)
	case Terms:
		p.terms = m
	case Lease:
		if p.Lane == build.LaneLease {
			p.command(p.ours, build.TypeLeaseBid, &build.LeaseBid{Pool: poolName, First: 1, Last: uint8(m.arg("periods")), PerPeriod: escrow.Credits(m.arg("price"))}, nil)
		}
	case Tickets:
		if p.Lane == build.LaneLottery {
			p.command(p.ours, build.TypeTickets, &build.BuyTickets{Pool: poolName, Count: uint64(m.arg("count"))}, nil)
		}
	default:
		for i := range p.workers {
			if only := m.arg("worker"); p.workers[i].ours && (only == 0 || only == int64(i+1)) {
				p.instructWorker(i, m)
			}
		}
	}
}

// instructWorker applies a move to one of the coalition's workers. The move either sends a command at once, or changes the
// worker's behaviour from then on.
func (p *play) instructWorker(worker int, m Move) {
	o, id := &p.orders[worker], p.workers[worker].id
	switch m.Verb {
	case Stake:
		p.command(id, build.TypeStake, &build.Stake{Amount: escrow.Credits(m.arg("add"))}, nil)
	case Bid:
		o.price, o.units = escrow.Credits(m.arg("price")), uint64(m.arg("units"))
		o.more, o.answer, o.bidsAt = escrow.Credits(m.arg("more")), m.arg("answer"), m.arg(moment.name)
	case Offer:
		p.claimMachine(worker, m)
		p.apply() // updateOffer reads what the worker has registered
		p.updateOffer(worker, m.arg("work"))
		if m.matters("for") && m.arg("for") > 0 {
			p.at(p.state.Now()+m.arg("for"), func() { p.updateOffer(worker, offerAll) })
		}
	case Accept:
		p.command(id, build.TypeLimit, &build.Limit{Most: escrow.Credits(m.arg("stake"))}, nil)
	case Reveal:
		o.reveals, o.revealsAt = m.arg("bids") == Yes, m.arg(moment.name)
	case Upload:
		o.uploads = m.arg("outputs") == Yes
	case Commit:
		for as := AsBuilder; as <= AsRepeat; as++ {
			if of := m.arg("as"); of == AnyPart || of == int64(as) {
				o.conduct[m.arg("in")][as] = conduct{m.arg("result"), m.arg("after"), m.arg("claims")}
			}
		}
	}
}

// updateOffer tells the farm whether a worker takes work. The argument `work` is offerAll, or one of the ways to avoid
// work, such as offerSick. If the farm counts the worker as absent, the message also makes it present again.
func (p *play) updateOffer(worker int, work int64) {
	wasSick := p.orders[worker].work == offerSick
	p.orders[worker].work = work
	p.stateRate(worker)
	u := build.Update{Platforms: allPlatforms, Draining: work == offerRest}
	switch work {
	case offerDear:
		u.MinFee = 2 * p.genesis.Params.ValidatorFee
	case offerHighRate: // a rate pool reads the rate from the worker's ask
		if p.spotRate == 0 && p.Lane != build.LaneRate {
			u.MinFee = 2 * p.genesis.Params.ValidatorFee
		}
	case offerNothing:
		u.Platforms = nil
	}
	switch sick := work == offerSick; {
	case sick && !p.Rules.Has(build.RuleHealth):
		u.Platforms = nil
	case sick:
		p.command(p.workers[worker].id, build.TypeHealth, &build.Health{Sickness: build.SickEngine}, nil)
	case wasSick && p.Rules.Has(build.RuleHealth):
		p.command(p.workers[worker].id, build.TypeHealth, &build.Health{}, nil)
	}
	p.command(p.workers[worker].id, build.TypeUpdate, &u, nil)
}

// claimMachine registers a worker again, with a description of its machine that may be false. m is a move of the verb
// Offer. It selects the worker's tools, the behaviour of its sandbox, its space for inputs, its processors and its memory.
func (p *play) claimMachine(worker int, m Move) {
	w := &p.workers[worker]
	offer := w.offer
	offer.Class = className([...]int{classTrue: w.tools, classFirst: 0, classOther: 1, classAlone: 3 + worker}[m.arg("class")])
	offer.Sandbox = p.sandboxOf(w, m.arg("profile"))
	offer.Sandbox.Room = p.statedRoom(w, m.arg("cpus"), m.arg("memory"))
	if room := m.arg("room"); room != roomHuge && p.Rules.Has(build.RuleRoom) {
		offer.Sandbox.Room.InputBytes = [...]uint64{roomTight: largeBytes, roomSmall: largeBytes / 3}[room]
	}
	stated := p.state.Sandbox(w.id)
	if now, _ := p.state.Worker(w.id); now.Class != offer.Class || !slices.Equal(stated.Profiles, offer.Sandbox.Profiles) || stated.Room != offer.Sandbox.Room {
		p.command(w.id, build.TypeRegister, &offer, nil)
	}
}

// challenge makes the coalition challenge the newest settled result of one side. If there is none yet, it retries until
// the time `until`.
func (p *play) challenge(whose, until int64) {
	for _, b := range p.state.Builds() {
		j := p.jobs[b.ID]
		if j.contest || j.whose() != whose || b.State != build.Settled || !b.Delivers {
			continue
		}
		claim := (&build.Transcript{Cluster: p.cluster, GroupKey: p.state.Keys().Group.Key, Pool: p.pool, Build: *b}).Claim()
		c := build.Challenge{Claim: wire.Encode(&claim)}
		c.Certificate.Transcripts = []build.ID{c.Transcript()}
		p.command(p.ours, build.TypeChallenge, &c, func(out build.Outcome) {
			if out.Code != build.Done {
				p.note("the coalition is refused a challenge: %s", out.Detail)
				return
			}
			p.trackBuild(out.Subject, job{contest: true, ours: j.ours, output: j.output, odds: j.odds, machine: j.machine})
		})
		return
	}
	if again := p.state.Now() + retryMillis; again < until {
		p.at(again, func() { p.challenge(whose, until) })
	}
}

func (p *play) submitOurs(m Move) {
	o := buildRequest{by: p.ours, price: escrow.Credits(m.arg("price")), validators: uint32(m.arg("validators"))}
	o.declaredMillis = p.declare(p.terms.arg("declares"))
	o.job = job{ours: true, abstain: m.arg("ours") == Abstain, output: m.arg("output"), odds: 2, machine: p.rivals[min(int(m.arg("machine")), len(p.rivals))-1]}
	reserve := p.termsFor(o.price, o.declaredMillis).Reserve
	if p.timedSpot() {
		reserve = p.termsOf(&o).Reserve
	}
	o.risk = p.maxAtRisk(reserve, o.validators) / 100 * escrow.Credits(m.arg("risk"))
	p.submit(o, 0)
}

// maxAtRisk returns the largest value at risk with which the farm still accepts a build. That value is the requester's
// statement of what a forgery would gain. A higher value would need more stake than the workers have at the start. Any
// requester could compute this limit.
func (w *world) maxAtRisk(price escrow.Credits, validators uint32) escrow.Credits {
	key := riskKey{price, validators}
	if x, known := w.maximum.Load(key); known {
		return x.(escrow.Credits)
	}
	n, k := w.Workers-1, int(validators)
	colluders := auction.Colluders(uint64(w.genesis.Params.GammaPPM), n)
	low, high := escrow.Credits(0), 5_000*w.stake
	for high-low > 1 {
		middle := (low + high) / 2
		if s, err := auction.Stake(n, colluders, k, auction.PanelSize(n, k), price, middle, 1_000_000); err == nil && s <= w.stake {
			low = middle
		} else {
			high = middle
		}
	}
	w.maximum.Store(key, low)
	return low
}

// riskKey is the key under which maxAtRisk caches a result.
type riskKey struct {
	price      escrow.Credits
	validators uint32
}
