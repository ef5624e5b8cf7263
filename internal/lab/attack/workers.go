package attack

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// heartbeatMillis is the interval at which workers renew their assignments. All workers do it at the same moments, so
// that a long build needs few log entries.
const heartbeatMillis = 4_000

// behaviour says how a worker acts. Only the coalition's workers depart from honestBehaviour.
type behaviour struct {
	price   escrow.Credits // CostPrice for what a build costs it
	more    escrow.Credits // is added to the price
	units   uint64
	work    int64 // what it offers
	reveals bool  // its bids for strangers' builds, and its asks
	uploads bool
	rests   bool  // after a limit that it alone has hit
	answer  int64 // to an auction
	// bidsAt and revealsAt select when the worker answers an auction, and when it opens its bid.
	bidsAt, revealsAt int64
	conduct           [Own + 1][AsRepeat + 1]conduct // by whose build it is, and by its part in it
}

// conduct describes how a worker completes an assignment: with which result, after how long, and with which claimed run
// time.
type conduct struct {
	result        int64
	afterMillis   int64 // from the start to the commitment, or afterRun or afterLate
	claimedMillis int64
}

func honestBehaviour() behaviour {
	o := behaviour{price: CostPrice, units: capacity, reveals: true, uploads: true}
	for whose := range o.conduct {
		for as := range o.conduct[whose] {
			o.conduct[whose][as].afterMillis = afterRun
		}
	}
	return o
}

// whose returns Own if the build is the coalition's, and otherwise Theirs.
func (j *job) whose() int64 {
	if j.ours {
		return Own
	}
	return Theirs
}

// task returns the task of an attempt, and creates it if necessary.
func (j *job) task(attempt int) *task {
	for len(j.tasks) <= attempt {
		j.tasks = append(j.tasks, task{})
	}
	return &j.tasks[attempt]
}

// stepWorkers takes the workers' next step for a build.
func (p *play) stepWorkers(b *build.Build, j *job) {
	switch {
	case b.State == build.Bidding && !b.BiddingDone:
		p.bid(b, j)
	case b.State == build.Revealing && !b.RevealsDone:
		p.reveal(b, j)
	case b.State.Delivering():
		p.upload(b, j)
	default:
		for i := range b.Attempts {
			if b.Attempts[i].Active() {
				p.advanceAttempt(b, j, i)
			}
		}
		p.openCommitments(b, j)
	}
}

// knownRole returns the role that a worker believes it has in an attempt. A worker that is drawn to settle a dispute (a
// panel member) cannot tell that role from an ordinary validator's.
func knownRole(a *build.Attempt) int {
	switch {
	case a.Round == build.RoundRecheck:
		return AsRepeat
	case a.Round == build.RoundFirst && a.Seat == 0:
		return AsBuilder
	}
	return AsChecker
}

// advanceAttempt starts an assignment, keeps it alive, and commits when it is time.
func (p *play) advanceAttempt(b *build.Build, j *job, attempt int) {
	a, t := &b.Attempts[attempt], j.task(attempt)
	worker := p.byID[a.Worker]
	c, now := p.orders[worker].conduct[j.whose()][knownRole(a)], p.state.Now()
	if !t.started {
		t.lease = a.Lease(b.ID)
	}
	lease := build.LeaseRef{Build: b.ID, Lease: t.lease}
	switch {
	case !t.started:
		t.started = true
		if c.result == Silent {
			return // the assignment lapses
		}
		t.due = now + p.commitDelay(b, j, worker, c)
		p.command(a.Worker, build.TypeStart, &lease, nil)
	case t.committed || t.due == 0 || a.State != build.AttemptStarted:
	case now >= t.due:
		p.commit(b, j, attempt, c)
	case now%heartbeatMillis == 0 && t.due >= a.LeaseUntil && a.LeaseUntil < now+p.genesis.Params.LeaseMillis:
		p.command(a.Worker, build.TypeHeartbeat, &lease, nil)
	}
}

// upload stores a build's outputs, unless the chosen uploader refuses to upload or does not have them.
func (p *play) upload(b *build.Build, j *job) {
	a := &b.Attempts[b.Uploader]
	if p.orders[p.byID[a.Worker]].uploads && !j.task(int(b.Uploader)).unfounded {
		p.confirmStored(b, j, a)
	}
}

// capacity is how many builds a worker offers to take in an epoch.
const capacity = 4

// ask holds the prices and capacities that a worker has offered under seal, for the current auction round (epoch) and
// the next one. It is used in batch and rate pools.
type ask struct {
	sealed uint64 // the last epoch for which it has
	prices [2]escrow.Credits
	units  [2]uint64
}

// offer sends the workers' prices in a pool that collects them in advance, a batch or rate pool. Each worker reveals
// its price for the current round, and sends a sealed price for the next round.
func (p *play) offer() {
	m, _ := p.state.Market(poolName)
	e := &m.Epoch
	expected := build.Terms{ValueAtRisk: p.demand.strangersRisk(), Validators: uint32(p.demand.arg("validators")), SamplePPM: 1_000_000}
	if p.demand.arg("sampled") == Yes {
		expected.SamplePPM /= 2
	}
	for i := range p.workers {
		w := &p.workers[i]
		o := &p.orders[i]
		price := p.askFor(i, p.price(i, &expected))
		if e.MustOpen(w.id) && o.reveals {
			p.command(w.id, build.TypeOpenAsk, &build.OpenAsk{Pool: poolName, Epoch: e.Number, Price: p.asks[i].prices[e.Number%2], Capacity: p.asks[i].units[e.Number%2]}, nil)
		}
		k, _ := p.state.Worker(w.id)
		next := e.Number + 1
		asked := p.asks[i].sealed == next
		if p.Lane == build.LaneRate { // its asks stand until they are replaced
			asked = p.asks[i].sealed > 0 && p.asks[i].prices[p.asks[i].sealed%2] == price
		}
		if asked || k.Draining || k.LeasedTo != (build.ID{}) {
			continue
		}
		p.asks[i].sealed, p.asks[i].prices[next%2], p.asks[i].units[next%2] = next, price, o.units
		p.command(w.id, build.TypeAsk, &build.PlaceAsk{Pool: poolName, Epoch: next,
			Commitment: build.AskCommitment(p.cluster, p.market, next, w.id, price, o.units, build.ID{})}, nil)
	}
}
