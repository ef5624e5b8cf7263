package build

import (
	"slices"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// This file finds the builder in a rate pool, under RuleRates: a second-price auction among the standing asks of
// the workers that are free. The beacon is asked only if it decides something.

// firstAsksMillis is how long a build waits at most for the first asks of a new pool's workers.
const firstAsksMillis = 5_000

// maxDefaults is how often one domain may give a build up. Each time is fined, and the fault may be the build's.
const maxDefaults = 2

// Bars reports whether a domain has given a queued build of a rate pool up so often that it never gets it again.
func (b *Build) Bars(domain string) bool { return b.defaults(domain) >= maxDefaults }

func (b *Build) defaults(domain string) (n int) {
	for i := range b.Attempts {
		if b.Attempts[i].Domain == domain {
			n++
		}
	}
	return n
}

// forTerms returns the Env for a build with these terms. In a rate pool, the build's size sets the fees.
func (e *Env) forTerms(t *Terms) *Env {
	if e.Pool.Lane != LaneRate {
		return e
	}
	own := *e
	own.Params, own.fields = e.Params.For(e.Pool, t), nil
	return &own
}

// Award gives waiting builds of a rate pool to free workers, in queue order. drawing counts the builds that wait for
// their draw: each will take a slot. spared slots are left to other pools. A build costs O(workers) only if some free
// worker may suit it, and at most maxKinds such builds are passed over.
func (m *Market) Award(e *Env, waiting []*Build, drawing, spared int) {
	free := freeWorkers{holders: map[ID]bool{}, stakes: map[need]escrow.Credits{}}
	slots := -drawing - spared
	for _, a := range m.Rates() {
		if w := e.Peek(a.Worker); w != nil && w.Idle() && (a.Price <= e.Pool.Rate.ValidatorRate || e.Prices.Set) { // an earlier build may pay more
			free.all, free.holders[w.LeasedTo], slots = append(free.all, w), true, slots+int(w.Slots-w.Engaged)
		}
	}
	var passed []*Build
	for i := 0; i < len(waiting) && slots > 0 && len(passed) < maxKinds; i++ {
		b := waiting[i]
		if b.NotBefore > e.Now || b.Terms.Reserve > free.mostStake(e, b) || slices.ContainsFunc(passed, b.needsAsMuch) {
			continue
		}
		own := e.forBuild(b).forTerms(&b.Terms)
		f, bids := b.freeAsks(own)
		if len(bids) == 0 || b.awaitsFirstAsks(e, &f) {
			passed = append(passed, b)
			continue
		}
		slots--
		e.Build(b.ID).chargeBehind(waiting[i+1 : min(i+2, len(waiting))])
		if drawing > 0 || needsDraw(own.Pool, bids) { // no build overtakes one that waits for its draw
			b.Dispatched = true
			drawing++
			continue
		}
		b.awardRate(own, &f, bids, [32]byte{})
		clear(free.stakes)
	}
	if len(passed) == maxKinds { // the next entry gets to the builds behind them
		for _, b := range passed {
			e.Build(b.ID).NotBefore = e.Now + e.Params.RetryMillis
		}
	}
}

// needsAsMuch says that no worker can begin the build if none can begin the other, which nobody has given up.
func (b *Build) needsAsMuch(o *Build) bool {
	if len(o.Attempts) > 0 || b.Terms.Reserve < o.Terms.Reserve || b.Terms.Size.Millis < o.Terms.Size.Millis {
		return false
	}
	k := kindOf(b)
	k.reserve = o.Terms.Reserve
	return k == kindOf(o)
}

// freeWorkers are the workers with a free slot and an ask of at most the validators' rate.
type freeWorkers struct {
	all     []*Worker
	holders map[ID]bool             // the accounts that have leased one
	stakes  map[need]escrow.Credits // caches mostStake
}

// need is what a build demands of its builder, apart from stake.
type need struct {
	platform, kind, operator string
	holder                   ID // the requester, if it has leased a free worker
}

// mostStake is the most that one of the free workers which suit a build can put up, or −1.
func (f *freeWorkers) mostStake(e *Env, b *Build) escrow.Credits {
	n := need{platform: b.Terms.Platform, kind: b.Terms.Kind, operator: b.Operator}
	if f.holders[b.Requester] {
		n.holder = b.Requester
	}
	most, ok := f.stakes[n]
	if !ok {
		most = -1
		for _, w := range f.all {
			if w.Idle() && w.Offers(n.platform) && e.ofKind(w, n.kind) && w.Serves(n.holder) && (n.operator == "" || w.Operator != n.operator) {
				most = max(most, min(e.FreeStake(w), e.accepts(w.ID)))
			}
		}
		f.stakes[n] = most
	}
	return most
}

// freeAsks returns the build's field, and the standing asks of its workers that can begin it now. Domains that have
// given the build up are left out while another one has an ask, and for good after maxDefaults times.
func (b *Build) freeAsks(e *Env) (Field, []auction.Bid) {
	f, out := b.field(e, e.wholeStake)
	if out.Code != Done {
		return f, nil
	}
	var fresh, failed []auction.Bid
	others := false
	for _, c := range f.Eligible {
		rate, stands := e.Market.Rate(c.Worker)
		w := e.Peek(c.Worker)
		if !stands || !w.Serves(b.Requester) || b.Bars(c.Domain) {
			continue
		}
		list := &failed
		if b.defaults(c.Domain) == 0 {
			list, others = &fresh, true
		}
		if b.free(e, w.ID, f.Stake) {
			*list = append(*list, auction.Bid{Worker: w.ID, Operator: wire.NewHasher("operator").Text(w.Operator).Sum(), Domain: w.Operator, Price: rate})
		}
	}
	if others {
		return f, fresh
	}
	return f, failed
}

// awaitsFirstAsks says that a new build waits a moment, because an eligible worker has no ask yet: before the pool's
// first award, or while an epoch may bring a second operator. The fastest worker would be paid the validators' rate otherwise.
func (b *Build) awaitsFirstAsks(e *Env, f *Field) bool {
	m := e.Market
	if e.Now >= b.SubmittedAt+firstAsksMillis || len(m.Index) > 0 && m.Epoch.State == EpochIdle {
		return false
	}
	lacking, operators := false, map[string]bool{}
	for _, c := range f.Eligible {
		if _, stands := m.Rate(c.Worker); stands {
			operators[e.Peek(c.Worker).Operator] = true
		} else {
			lacking = true
		}
	}
	return lacking && (len(m.Index) == 0 || len(operators) < 2)
}

// rank clears the asks as bids for something that is worth the validators' rate.
func rank(p *Pool, bids []auction.Bid, sigma [48]byte) auction.Outcome {
	outcome, err := auction.Clear(bids, auction.Constant(p.Rate.ValidatorRate), sigma[:])
	must(err) // one ask for each worker, and its range was checked when it was opened
	return outcome
}

// leading returns the best ask of each of the first m+1 operators. The others decide nothing.
func leading(p *Pool, o auction.Outcome) (best []auction.Ranked) {
	for _, r := range o.Ranking {
		if len(best) <= int(max(1, p.Settings.Chance)) && !slices.ContainsFunc(best, func(x auction.Ranked) bool { return x.Operator == r.Operator }) {
			best = append(best, r)
		}
	}
	return best
}

// needsDraw says that more than one operator could win.
func needsDraw(p *Pool, bids []auction.Bid) bool {
	best := leading(p, rank(p, bids, [48]byte{}))
	return len(best) > 2 || len(best) == 2 && best[0].Price == best[1].Price
}

// drawRate awards a build after its draw, among the workers that are free by then.
func (b *Build) drawRate(e *Env, signature [48]byte, seed [32]byte) {
	f, bids := b.freeAsks(e)
	if len(bids) == 0 {
		b.requeue(e)
		return
	}
	b.Sigma = signature
	b.awardRate(e, &f, bids, seed)
}

// awardRate gives the build to the winner, and fixes the rate that it is paid. The record keeps the leading asks as bids.
func (b *Build) awardRate(e *Env, f *Field, bids []auction.Bid, seed [32]byte) {
	outcome := rank(e.Pool, bids, b.Sigma).Among(int(e.Pool.Settings.Chance), seed)
	winner, _ := outcome.Winner()
	for i, r := range leading(e.Pool, outcome) {
		b.Bids = append(b.Bids, Bid{Worker: r.Worker, Domain: e.Peek(r.Worker).DomainIn(e.Pool), Revealed: true, Price: r.Price})
		if r.Worker == winner.Worker {
			b.Winner = uint32(i)
		}
	}
	b.fix(f)
	b.Dispatched, b.Posted, b.Priced, b.Epoch = false, true, true, e.Market.Epoch.Last.Number
	b.Price, b.Share = winner.Price, e.Pool.Rate.ValidatorRate-outcome.Reference
	if b.OpenedAt == 0 {
		b.OpenedAt = e.Now
	}
	hold, _ := b.hold(e, winner.Worker, uint64(len(b.Attempts)), "builder") // freeAsks has seen that S is free
	e.quote(QuotePaid, b.Share, 1)
	b.engageWinner(e, winner.Worker, b.Bids[b.Winner].Domain, hold)
}
