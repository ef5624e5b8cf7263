package build

import (
	"slices"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// kind holds all properties of a build that decide which workers may serve it. Builds with equal values have the same
// eligible workers.
type kind struct {
	platform, operator string
	machine            string // the kind of machine that the terms name
	requester          ID
	validators, sample uint32
	reserve, risk      escrow.Credits
	prices             Prices
	profile            Profile
	bulk               sizeClass
	need               Need
	// These fields record which of the rules that affect eligibility apply to the build.
	heldStake, kinds, halfStake, oneClass bool
	// varied is true if the required stake includes the higher fees of a build that also runs in a varied environment.
	varied bool
	// These fields are set only by kindField, in a spot pool whose stake follows from a build's size.
	timed bool
	size  Size
}

func kindOf(b *Build) kind {
	t := &b.Terms
	return kind{
		platform: t.Platform, machine: t.Kind, operator: b.Operator, requester: b.Requester, validators: t.Validators, sample: t.SamplePPM,
		prices: b.Prices, profile: b.Profile, bulk: bulkOf(b.Rules, t), need: needOf(b.Rules, t), reserve: t.Reserve, risk: t.ValueAtRisk, varied: b.Rules.Has(RuleLeastStake) && t.Vary != 0,
		heldStake: b.Rules.Has(RuleHeldStakeCounts), kinds: b.Rules.Has(RuleKinds), halfStake: b.Rules.Has(RuleHalfStake), oneClass: b.Rules.Has(RuleOneClass),
	}
}

// These constants limit the work of allotting builds to workers in one Raft entry. Builds with equal requirements (see
// the type kind) are examined as a group, and each group costs O(workers). So one entry examines at most maxKinds
// groups. Builds that no worker's offer can serve are put off for a while, so that the next entry reaches the groups
// behind them.
const (
	maxKinds     = 16
	retriesApart = 10 // in units of RetryMillis; before the next epoch only a worker that comes or goes can change the result
)

// Allot gives waiting builds of a batch pool to the cheapest price offers (asks) that have capacity left, in queue
// order. Under RuleFreeWorkerFirst the ask's worker must also be free. Prices are fixed later, at the end of the
// auction round (the epoch). If no epoch is running, Allot starts one.
//
// One call costs O(log asks) for each build, plus O(workers) for each group of builds with equal requirements.
func (m *Market) Allot(e *Env, waiting []*Build) {
	p := &m.Epoch
	waiting = slices.DeleteFunc(waiting, func(b *Build) bool { return b.NotBefore > e.Now })
	if len(waiting) == 0 {
		return
	}
	if p.State == EpochIdle {
		p.startGathering(e)
	}
	if p.State != EpochRunning {
		return
	}
	p.closeGone(e)
	left := p.capacityLeft()
	lots, freeLots, busy, anyFree := map[kind]int{}, map[kind]int{}, busyAsks{}, p.anyFree(e)
	for i, b := range waiting {
		if left == 0 || len(p.Units) >= maxUnits {
			return
		}
		freeFirst := b.Rules.Has(RuleFreeWorkerFirst)
		if freeFirst && !anyFree {
			return
		}
		k := kindOf(b)
		lot, known := lots[k]
		if !known {
			if len(lots) == maxKinds {
				continue
			}
			lot = p.lotOf(e, b)
			lots[k] = lot
		}
		var given bool
		switch {
		case lot < 0:
		case !freeFirst:
			given = p.giveToOthers(e, b) || p.giveToFree(e, b, freeLots) || p.allotToCheapest(e, b, lot)
		default:
			if given = p.beginFree(e, b, lot, busy); !given && len(lots) < maxKinds {
				continue // it begins in the entry that frees a worker
			}
		}
		if given {
			left--
			b.setPriorityCharge(waiting[i+1 : min(i+2, len(waiting))]) // the next one has the highest extra of those behind, because the queue is ordered by it
			continue
		}
		b.NotBefore = max(e.Now+1, min(p.Deadline, e.Now+retriesApart*e.Params.RetryMillis))
		e.Build(b.ID)
	}
}

// capacityLeft returns how many more units of work the asks that are not closed can take in total.
func (p *Epoch) capacityLeft() (units uint64) {
	for i := range p.Asks {
		if a := &p.Asks[i]; !a.Closed {
			units += a.Capacity - a.Given // at most MaxWorkers · MaxCapacity
		}
	}
	return units
}

// closeGone closes the asks of workers that went away or are leased, so that they get no more builds in this epoch.
func (p *Epoch) closeGone(e *Env) {
	for i := range p.Asks {
		if a := &p.Asks[i]; !a.Closed && e.cannotServe(e.Peek(a.Worker), ID{}) {
			p.closeAsk(e, i)
		}
	}
}

// cannotServe reports whether a worker cannot serve a requester's builds, although its ask promised to. With the zero
// requester, it is true for every leased worker.
func (e *Env) cannotServe(w *Worker, requester ID) bool {
	return w == nil || !w.In(e.Pool) || w.Absent || w.Draining || !w.Serves(requester)
}

// closeAsk marks the ask with the given index as closed, so that it gets no more builds in this epoch.
func (p *Epoch) closeAsk(e *Env, ask int) {
	a := &p.Asks[ask]
	e.TouchPart(PartAsk, a.Worker)
	a.Closed = true
	for _, l := range p.ladders {
		l.Remove(a.Worker)
	}
}

// lotOf returns the index of the Lot (the set of asks) that may serve a build, or −1 if there is none.
func (p *Epoch) lotOf(e *Env, b *Build) int {
	f := e.kindField(b)
	if !f.ok {
		return -1
	}
	if lot, ok := p.findOrAddLot(e, f.Eligible); ok {
		return lot
	}
	return -1
}

// findOrAddLot returns the index in p.Lots of the set of price offers (asks) from the eligible workers, and adds that
// set if it is new. The set also includes every closed ask, because such an ask may have got builds from this set
// before it was closed. The result is false if the set has no open ask, or if there are too many sets.
func (p *Epoch) findOrAddLot(e *Env, eligible []Candidate) (int, bool) {
	able := map[ID]bool{}
	for _, c := range eligible {
		able[c.Worker] = true
	}
	var asks []uint32
	open := false
	for i := range p.Asks {
		if able[p.Asks[i].Worker] || p.Asks[i].Closed {
			asks, open = append(asks, uint32(i)), open || !p.Asks[i].Closed
		}
	}
	if !open {
		return 0, false
	}
	for i := range p.Lots {
		if slices.Equal(p.Lots[i].Asks, asks) {
			return i, true
		}
	}
	if len(p.Lots) >= maxLots {
		return 0, false
	}
	e.TouchPart(PartLot, lotID(len(p.Lots)))
	p.Lots = append(p.Lots, Lot{Asks: asks})
	return len(p.Lots) - 1, true
}

// ladder returns an order book of the price offers (asks) in p.Lots[lot], cheapest first. It leaves out asks that are
// closed, have no capacity left, or exceed the pool's highest price. The book is created on first use and then cached.
func (p *Epoch) ladder(e *Env, lot int) *auction.Standing {
	for at := len(p.ladders); at <= lot; at++ {
		var entries []auction.Entry
		for _, i := range p.Lots[at].Asks {
			if a := &p.Asks[i]; !a.Closed && a.Given < a.Capacity && a.Price <= e.Pool.Batch.Reserve {
				entries = append(entries, auction.Entry{ID: a.Worker, Tie: a.Tie, Price: a.Price, Units: a.Capacity - a.Given})
			}
		}
		standing, err := auction.NewStanding(entries)
		must(err) // there is one ask per worker, and their ranges were checked when they were opened
		p.ladders = append(p.ladders, standing)
	}
	return p.ladders[lot]
}

// allotToCheapest allots a build to the cheapest ask in the given Lot. It returns false if no ask in the Lot has
// capacity left.
func (p *Epoch) allotToCheapest(e *Env, b *Build, lot int) bool {
	best, ok := p.ladder(e, lot).First()
	if !ok {
		return false
	}
	i, found := findAsk(p.Asks, best.ID)
	if !found {
		panic("build: broken invariant: an ask stands that was not made")
	}
	p.allotToAsk(e, b, lot, i)
	return true
}

// allotToAsk gives build b to the worker whose price offer is p.Asks[i]. It counts the build in p.Lots[lot], the set of
// offers with which the build will be priced.
func (p *Epoch) allotToAsk(e *Env, b *Build, lot, i int) {
	a := &p.Asks[i]
	e.TouchPart(PartAsk, a.Worker)
	e.TouchPart(PartLot, lotID(lot))
	e.TouchPart(PartUnit, b.ID)
	for _, l := range p.ladders {
		if _, ok := l.Get(a.Worker); ok {
			must(l.Reduce(a.Worker, 1))
		}
	}
	a.Given++
	p.Lots[lot].Units++
	at, _ := findUnit(p.Units, b.ID)
	p.Units = slices.Insert(p.Units, at, Unit{Build: b.ID, Ask: uint32(i), Lot: uint32(lot)})
	b.Allotted, b.Epoch, b.Price = a.Worker, p.Number, a.Price
	b.Deadline = p.allottedUntil(e, b)
	e.Build(b.ID)
}

// giveToOthers allots a build that earlier builders have given up to an ask from a different party (domain). It applies
// since RulesOperated. Otherwise the cheapest worker could take the build and give it up in every epoch, until the
// build expires.
func (p *Epoch) giveToOthers(e *Env, b *Build) bool {
	lot, ok := p.othersLot(e, b)
	return ok && p.allotToCheapest(e, b, lot)
}

// othersLot returns the index in p.Lots of the price offers that remain for a build which an earlier builder has given
// up. It excludes the offers of every independent party that has already tried the build. The result is false if nobody
// has tried it yet, or if no such set of offers can be formed.
func (p *Epoch) othersLot(e *Env, b *Build) (int, bool) {
	if !b.Rules.Has(RuleDefaulterLeftOut) || len(b.Attempts) == 0 {
		return 0, false
	}
	failed := map[string]bool{}
	for i := range b.Attempts {
		failed[b.Attempts[i].Domain] = true
	}
	others := slices.DeleteFunc(slices.Clone(e.kindField(b).Eligible), func(c Candidate) bool { return failed[c.Domain] })
	return p.findOrAddLot(e, others)
}

// Begin starts the builds that a batch pool has given to workers, where the worker has a free slot and enough free
// stake. The map lists each worker's builds in queue order.
//
// A build returns to the queue, to go to the next cheapest worker, in two cases. One is that its worker went away or
// may no longer serve it. The other is that its auction round is over, and its worker is idle but cannot begin because
// stake or validators are missing.
func (m *Market) Begin(e *Env, allotted map[ID][]*Build) {
	for _, id := range wire.SortedKeys(allotted, wire.Compare32) {
		w, refused := e.Peek(id), map[kind]bool{}
		for _, b := range allotted[id] {
			away := e.cannotServe(w, b.Requester)
			if !away && !w.Idle() {
				if w.LeasedTo == (ID{}) {
					break // the worker is busy, so all its other builds wait too
				}
				continue
			}
			k := kindOf(b)
			if !away && (refused[k] || !b.FitsNow(e, id)) {
				continue
			}
			begun, able := false, !away
			if able {
				begun, able = b.appoint(e, id, b.Price)
			}
			switch {
			case begun:
				e.Build(b.ID)
			case able && (w.Engaged > 0 || m.epochRunning(b)): // try again with a later entry
				refused[k] = true
			default:
				m.fineLeaver(e, b, w)
				m.unallot(e, b)
				b.clearAllotment(e)
			}
		}
	}
}

// fineLeaver fines a worker that was given a build for its price offer (its ask), but has since left or reduced what it
// offers. The fine is one validator's fee, but at most the pool's reserve. It applies only under RuleAskBondKept, and
// only while the auction round (the epoch) runs. It is paid from the bond that the worker locked for the ask, so it is
// charged at most once in each epoch.
func (m *Market) fineLeaver(e *Env, b *Build, w *Worker) {
	if e = e.forBuild(b); w != nil && !w.Absent && !w.Draining && w.Offers(b.Terms.Platform) && e.supportsProfile(w, b.Profile, b.Terms.Platform) && w.MinFee <= e.Params.ValidatorFee && e.Unbonding(w.ID) == 0 && e.stakeLimit(w.ID) >= e.wholeStake(w) &&
		(!b.Rules.Has(RuleRoom) || !e.Sandbox(w.ID).Room.TooSmall(b.Terms.Platform, b.Terms.InputBytes)) && b.holdsNeed(e, w.ID) {
		return // it is leased, or others have left, and a build now takes more stake than it has
	}
	if i, found := findAsk(m.Epoch.Asks, b.Allotted); found && m.epochRunning(b) && b.Rules.Has(RuleAskBondKept) {
		e.TouchPart(PartAsk, b.Allotted)
		m.Epoch.Asks[i].releaseBond(e, min(e.Pool.Batch.Reserve, e.Params.ValidatorFee))
	}
}

// epochRunning reports whether the epoch in which a build was allotted is still running.
func (m *Market) epochRunning(b *Build) bool {
	return m.Epoch.State == EpochRunning && m.Epoch.Number == b.Epoch
}

// clearAllotment takes a build that has not begun away from the worker to which a batch pool had given it. The build
// then waits in the queue again.
func (b *Build) clearAllotment(e *Env) {
	b.Allotted, b.Epoch, b.Price, b.Priced, b.Share, b.PriorityCharge = ID{}, 0, 0, false, 0, 0
	b.Deadline = b.Terms.DeadlineMillis
	e.Build(b.ID)
}

// unallot takes a build back from a worker that failed to run it. The worker gets no more builds in this epoch, and the
// build goes to the next cheapest ask. If the epoch is already over, its prices stay unchanged, and the build waits for
// another epoch.
func (m *Market) unallot(e *Env, b *Build) {
	p := &m.Epoch
	if !m.epochRunning(b) {
		return
	}
	i, found := findUnit(p.Units, b.ID)
	if !found {
		return
	}
	u := p.Units[i]
	p.Asks[u.Ask].Given--
	p.closeAsk(e, int(u.Ask))
	e.TouchPart(PartLot, lotID(int(u.Lot)))
	e.TouchPart(PartUnit, b.ID)
	p.Lots[u.Lot].Units--
	p.Units = slices.Delete(p.Units, i, i+1)
}

// cheaper reports whether a sorts before o. Asks are ordered by price, then by tie-breaker, then by worker id.
func (a *Ask) cheaper(o *Ask) bool {
	if a.Price != o.Price {
		return a.Price < o.Price
	}
	if c := wire.Compare32(a.Tie, o.Tie); c != 0 {
		return c < 0
	}
	return wire.Compare32(a.Worker, o.Worker) < 0
}
