package build

import (
	"slices"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// This file finds the builder in a rate pool, under RuleRates: a second-price auction among the standing asks of
// the workers that are free. The beacon is asked only if it decides something.

// firstAsksMillis is the longest time that a build in a new rate pool waits for the workers to send their first asks
// (price offers).
const firstAsksMillis = 5_000

// maxDefaults is how many times one party (domain) may give up the same build in a rate pool. More than one time is
// allowed, because each is fined and the fault may be the build's.
const maxDefaults = 2

// Bars reports whether a party (domain) has given up this build of a rate pool so many times that it may not get the
// build again.
func (b *Build) Bars(domain string) bool { return b.defaults(domain) >= maxDefaults }

func (b *Build) defaults(domain string) (n int) {
	for i := range b.Attempts {
		if b.Attempts[i].Domain == domain {
			n++
		}
	}
	return n
}

// Award gives waiting builds to free workers, in queue order, in a pool that pays by time.
//
// It leaves some of the workers' free slots unused. The argument `drawing` counts the slots needed by builds whose
// builder is still being drawn. The argument `spared` counts the slots to keep for other pools.
//
// Examining a build costs O(workers), but only if some free worker may suit it. Award stops once maxKinds examined
// builds have found no worker.
func (m *Market) Award(e *Env, waiting []*Build, drawing, spared int) {
	free := freeWorkers{holders: map[ID]bool{}, stakes: map[builderRequirements]escrow.Credits{}}
	slots := -drawing - spared
	for _, a := range m.Rates() {
		if w := e.Peek(a.Worker); w != nil && w.Idle() && (a.Price <= e.Pool.Rate.ValidatorRate || e.Prices.Set) { // an earlier build may pay more
			free.all, free.holders[w.LeasedTo], slots = append(free.all, w), true, slots+int(w.Slots-w.Engaged)
		}
	}
	var passed []*Build
	for i := 0; i < len(waiting) && slots > 0 && len(passed) < maxKinds; i++ {
		b := waiting[i]
		if b.NotBefore > e.Now || b.Terms.Reserve > free.maxStake(e, b) || slices.ContainsFunc(passed, b.needsAsMuch) {
			continue
		}
		own := e.forBuild(b).forTerms(&b.Terms)
		f, bids := b.freeAsks(own)
		if len(bids) == 0 || b.awaitsFirstAsks(e, &f) {
			passed = append(passed, b)
			continue
		}
		slots--
		e.Build(b.ID).setPriorityCharge(waiting[i+1 : min(i+2, len(waiting))])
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

// needsAsMuch reports whether build b demands at least as much from a worker as build o. If so, and no worker can begin
// o, then none can begin b either. It is false if a worker has already tried o.
func (b *Build) needsAsMuch(o *Build) bool {
	if len(o.Attempts) > 0 || b.Terms.Reserve < o.Terms.Reserve || b.Terms.Size.Millis < o.Terms.Size.Millis {
		return false
	}
	k := kindOf(b)
	k.reserve = o.Terms.Reserve
	return k == kindOf(o)
}

// freeWorkers holds the workers of a rate pool that have a free slot and ask for at most the validators' rate. If the
// admin has changed that rate, workers that ask for more are included too, because an earlier build may pay more.
type freeWorkers struct {
	all     []*Worker
	holders map[ID]bool                            // the accounts that have leased one
	stakes  map[builderRequirements]escrow.Credits // caches maxStake
}

// builderRequirements holds a build's requirements for its builder, apart from stake.
type builderRequirements struct {
	platform, kind, operator string
	holder                   ID // the requester, if it has leased a free worker
}

// maxStake returns the largest stake that any free worker which suits the build can lock, or −1 if no free worker
// suits it.
func (f *freeWorkers) maxStake(e *Env, b *Build) escrow.Credits {
	n := builderRequirements{platform: b.Terms.Platform, kind: b.Terms.Kind, operator: b.Operator}
	if f.holders[b.Requester] {
		n.holder = b.Requester
	}
	maximum, ok := f.stakes[n]
	if !ok {
		maximum = -1
		for _, w := range f.all {
			if w.Idle() && e.runs(w, n.platform) && e.ofKind(w, n.kind) && w.Serves(n.holder) && (n.operator == "" || w.Operator != n.operator) {
				maximum = max(maximum, min(e.FreeStake(w), e.stakeLimit(w.ID)))
			}
		}
		f.stakes[n] = maximum
	}
	return maximum
}

// freeAsks returns the build's eligible workers, and the price offers of those that can begin the build now.
//
// An independent party that has already given up this build is left out, as long as any other party has an offer. A
// party that has given it up twice (maxDefaults) is always left out.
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

// awaitsFirstAsks reports whether a new build should wait briefly, because an eligible worker has not sent its price
// offer yet. It applies in a pool that pays by time.
//
// The build waits if the pool has never awarded a build. It also waits if the offers in force come from fewer than two
// operators, and new offers are on their way. Otherwise the first worker to offer would have no rival, and would be
// paid the highest rate.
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

// rankAsks ranks the asks of a rate pool by clearing them as a second-price auction, with the validators' rate as the
// maximum price.
func rankAsks(p *Pool, bids []auction.Bid, sigma [48]byte) auction.Outcome {
	outcome, err := auction.Clear(bids, auction.Constant(p.Rate.ValidatorRate), sigma[:])
	must(err) // one ask for each worker, and its range was checked when it was opened
	return outcome
}

// leadingAsks returns the price offers (asks) that can affect the winner or the price, best first. Only each operator's
// best ask counts. If the pool draws the builder among the best m operators, the result has up to m+1 asks, because the
// next one sets the price.
func leadingAsks(p *Pool, o auction.Outcome) (best []auction.Ranked) {
	for _, r := range o.Ranking {
		if len(best) <= int(max(1, p.Settings.Chance)) && !slices.ContainsFunc(best, func(x auction.Ranked) bool { return x.Operator == r.Operator }) {
			best = append(best, r)
		}
	}
	return best
}

// needsDraw reports whether more than one operator could win, so that the builder must be drawn.
func needsDraw(p *Pool, bids []auction.Bid) bool {
	best := leadingAsks(p, rankAsks(p, bids, [48]byte{}))
	return len(best) > 2 || len(best) == 2 && best[0].Price == best[1].Price
}

// drawRate awards a build of a rate pool once the signature for its draw has arrived. It chooses among the workers that
// are free at that time.
func (b *Build) drawRate(e *Env, signature [48]byte, seed [32]byte) {
	f, bids := b.freeAsks(e)
	if len(bids) == 0 {
		b.requeue(e)
		return
	}
	b.Sigma = signature
	b.awardRate(e, &f, bids, seed)
}

// awardRate gives a build of a rate pool to the winning ask, and fixes the rate at which the builder is paid. The build
// records the best asks as its bids.
func (b *Build) awardRate(e *Env, f *Field, bids []auction.Bid, seed [32]byte) {
	outcome := rankAsks(e.Pool, bids, b.Sigma).Among(int(e.Pool.Settings.Chance), seed)
	winner, _ := outcome.Winner()
	for i, r := range leadingAsks(e.Pool, outcome) {
		b.Bids = append(b.Bids, Bid{Worker: r.Worker, Domain: e.Peek(r.Worker).DomainIn(e.Pool), Revealed: true, Price: r.Price})
		if r.Worker == winner.Worker {
			b.Winner = uint32(i)
		}
	}
	b.recordField(f)
	b.Dispatched, b.Posted, b.Priced, b.Epoch = false, true, true, e.Market.Epoch.Last.Number
	b.Price, b.Share = winner.Price, e.Pool.Rate.ValidatorRate-outcome.Reference
	if b.OpenedAt == 0 {
		b.OpenedAt = e.Now
	}
	hold, _ := b.hold(e, winner.Worker, uint64(len(b.Attempts)), "builder") // freeAsks has seen that S is free
	e.quote(QuotePaid, b.Share, 1)
	b.engageWinner(e, winner.Worker, b.Bids[b.Winner].Domain, hold)
}
