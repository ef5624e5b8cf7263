package build

import (
	"slices"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// Ask is a worker's price offer for one epoch of a pool. Until the worker reveals the ask, its price and capacity are
// hidden in Commitment.
type Ask struct {
	Worker     ID
	Commitment ID
	Bond       escrow.TransferID // the pool's reserve, returned when the ask is opened, and since RulesSecured at the epoch's end
	Opened     bool
	Nonce      ID             // of the opening
	Price      escrow.Credits // per unit: an action, or in a metered pool a core-second
	Capacity   uint64         // how many units it takes in the epoch
	Operator   ID             // of its worker: H("operator" ‖ name)
	Tie        ID             // H("tie" ‖ σ ‖ operator): lower is served first at equal prices
	Given      uint64         // units allotted to it
	Closed     bool           // takes no more units: its worker went away or failed a build
	Passed     bool           // a build went to a dearer ask while its worker was busy; only under RuleFreeWorkerFirst
}

// Code encodes or decodes the value in its canonical form.
func (a *Ask) Code(c *wire.Coder) {
	c.Bytes32(&a.Worker)
	c.Bytes32(&a.Commitment)
	c.Bytes32((*[32]byte)(&a.Bond))
	c.Bool(&a.Opened)
	c.Bytes32(&a.Nonce)
	a.Price.Code(c)
	c.U64(&a.Capacity)
	c.Bytes32(&a.Operator)
	c.Bytes32(&a.Tie)
	c.U64(&a.Given)
	a.codeFlags(c)
}

func findAsk(asks []Ask, worker ID) (int, bool) {
	return slices.BinarySearchFunc(asks, worker, func(a Ask, id ID) int { return wire.Compare32(a.Worker, id) })
}

// holdAskBond locks a part of a worker's stake as the bond for its ask (see Env.AskBond). The bond is held until the
// ask is revealed, or since RulesSecured until the epoch ends. The bond does not depend on the ask's price, so that it
// does not leak the price. A worker that does not reveal its ask pays a fine from the bond (see askForfeit).
func (m *Market) holdAskBond(e *Env, w *Worker) (escrow.TransferID, Outcome) {
	id, bond := m.transferID(e, m.Epoch.Bonds+1, "ask bond", w.ID, e.Treasury), e.AskBond(w)
	if free := e.FreeStake(w); free < bond {
		return id, Refuse(CodeStakeShort, "an offer (ask) in pool %q needs a bond of %s credits, but the free stake is %s", e.Pool.Name, bond, free)
	}
	must(e.Ledger.Hold(id, w.ID, escrow.FromStake, bond))
	m.Epoch.Bonds++
	return id, Outcome{}
}

// Ask accepts a worker's sealed ask (its price offer) for the next epoch.
func (m *Market) Ask(e *Env, worker *Worker, p *PlaceAsk) Outcome {
	switch {
	case !e.Pool.Lane.Asks():
		return Refuse(CodeWrongState, "pool %q does not accept standing offers (asks): its lane is %v", e.Pool.Name, e.Pool.Lane)
	case !worker.In(e.Pool):
		return Refuse(CodeNotAllowed, "this worker does not serve pool %q", e.Pool.Name)
	case e.cannotAsk(worker):
		return Refuse(CodeNotAllowed, "a worker that is draining or leased cannot send an offer (ask)")
	case p.Epoch != m.Epoch.Number+1:
		return Refuse(CodeStale, "the offer (ask) is for epoch %d, but offers are accepted only for epoch %d", p.Epoch, m.Epoch.Number+1)
	}
	i, found := findAsk(m.Epoch.Next, worker.ID)
	if found {
		m.Epoch.Next[i].Commitment = p.Commitment
		e.TouchPart(PartNext, worker.ID)
		return Outcome{Subject: m.ID}
	}
	if len(m.Epoch.Next) >= MaxWorkers {
		return Refuse(CodeBusy, "epoch %d has reached its limit of %d offers (asks)", p.Epoch, MaxWorkers)
	}
	bond, out := m.holdAskBond(e, worker)
	if out.Code != Done {
		return out
	}
	m.Epoch.Next = slices.Insert(m.Epoch.Next, i, Ask{Worker: worker.ID, Commitment: p.Commitment, Bond: bond})
	e.TouchPart(PartNext, worker.ID)
	m.gatherRates(e)
	return Outcome{Subject: m.ID}
}

// OpenAsk reveals a worker's sealed ask (its price offer). It refuses values that do not match the commitment. The
// worker pays a fine from its bond unless it reveals matching values before the deadline.
func (m *Market) OpenAsk(e *Env, worker *Worker, p *OpenAsk) Outcome {
	if at := m.Epoch.lateIndex(worker.ID); at >= 0 && m.Epoch.Late[at].Epoch == p.Epoch {
		return m.openLate(e, at, p)
	}
	i, found := findAsk(m.Epoch.Asks, worker.ID)
	if !found || p.Epoch != m.Epoch.Number {
		return Refuse(CodeNotAllowed, "this worker has no sealed offer (ask) for epoch %d", p.Epoch)
	}
	a := &m.Epoch.Asks[i]
	if AskCommitment(e.Cluster, m.ID, p.Epoch, worker.ID, p.Price, p.Capacity, p.Nonce) != a.Commitment {
		return Refuse(CodeNoMatch, "the revealed offer does not match the sealed offer")
	}
	if a.Opened {
		return Outcome{Subject: m.ID}
	}
	if m.Epoch.State != EpochOpening {
		return Refuse(CodeStale, "the deadline for revealing offers (asks) has passed")
	}
	if p.Price < 0 || p.Price > maxAmount || p.Capacity < 1 || p.Capacity > MaxCapacity {
		return Refuse(CodeMalformed, "the offer is %s credits for %d units: want a price of at least 0, and 1 to %d units", p.Price, p.Capacity, MaxCapacity)
	}
	e.TouchPart(PartAsk, worker.ID)
	a.Opened, a.Nonce, a.Price, a.Capacity = true, p.Nonce, p.Price, p.Capacity
	if !e.Rules.Has(RuleAskBondKept) {
		a.releaseBond(e, 0)
	}
	if !slices.ContainsFunc(m.Epoch.Asks, func(a Ask) bool { return !a.Opened }) {
		m.touchAllAround(e, func() { m.Epoch.endOpening(e) })
		m.gatherRates(e)
	}
	return Outcome{Subject: m.ID}
}

// releaseBond releases an ask's bond, if the ask still has one. If fine is above 0, the worker pays that fine from the bond.
func (a *Ask) releaseBond(e *Env, fine escrow.Credits) {
	if a.Bond == (escrow.TransferID{}) {
		return
	}
	if fine > 0 {
		a.chargeBond(e, fine, "default")
	} else {
		must(e.Ledger.Void(a.Bond))
	}
	must(e.Ledger.Retire(a.Bond))
	a.Bond = escrow.TransferID{}
}

// endOpening ends the period in which workers reveal their asks. Workers whose asks are still sealed pay a fine from
// their bonds.
func (p *Epoch) endOpening(e *Env) {
	p.Deadline = 0
	var open []Ask
	for i := range p.Asks {
		a := p.Asks[i]
		if a.Opened {
			open = append(open, a)
			continue
		}
		a.forfeit(e)
	}
	p.Asks = open
	if len(open) == 0 {
		p.State = EpochIdle
		return
	}
	p.State = EpochTied
	if e.Pool.Lane == LaneRate {
		p.installRates(e)
	}
}

// Withdraw removes a worker's sealed ask for the next epoch, and releases its bond.
func (m *Market) Withdraw(e *Env, worker ID) {
	p := &m.Epoch
	if i, found := findAsk(p.Next, worker); found {
		e.TouchPart(PartNext, worker)
		must(e.Ledger.Void(p.Next[i].Bond))
		must(e.Ledger.Retire(p.Next[i].Bond))
		p.Next = slices.Delete(p.Next, i, i+1)
	}
}

// dropGone removes the sealed price offers (asks) of workers that went away before the asks are revealed, and returns
// their bonds. They are not fined, because they cannot have left in reaction to other workers' prices. A worker also
// counts as away if it has not yet revealed its ask for an earlier auction round.
func (p *Epoch) dropGone(e *Env) {
	p.Asks = slices.DeleteFunc(p.Asks, func(a Ask) bool {
		if !e.cannotAsk(e.Peek(a.Worker)) && p.lateIndex(a.Worker) < 0 {
			return false
		}
		must(e.Ledger.Void(a.Bond))
		must(e.Ledger.Retire(a.Bond))
		return true
	})
}

// SealedBy reports whether a worker has sent a sealed ask for the next epoch.
func (p *Epoch) SealedBy(worker ID) bool {
	_, found := findAsk(p.Next, worker)
	return found
}

// MustOpen reports whether a worker still has to reveal its sealed ask for the current epoch.
func (p *Epoch) MustOpen(worker ID) bool {
	i, found := findAsk(p.Asks, worker)
	return found && p.State == EpochOpening && !p.Asks[i].Opened
}

// Since RulesOperated a few asks that stay shut do not hold up an epoch. It goes on without them,
// and their workers have the usual time to open them and keep their bonds. docs/spec/PROTOCOL.md, 10.3.

// RevealWaitMillis is how long a pool waits for workers to reveal their sealed price offers, before it checks whether it
// can continue without the missing ones. Since RulesGuarded it is also how long a bidder may take to reveal its bid
// without a fine.
const RevealWaitMillis = 2_000

// LateAsk is a sealed ask that was not revealed in time, so that its epoch continued without it. A worker has at most
// one late ask in a pool.
type LateAsk struct {
	Ask
	Epoch uint64
	Until int64 // farm milliseconds; then its bond is forfeit
}

// Code encodes or decodes the value in its canonical form.
func (l *LateAsk) Code(c *wire.Coder) {
	l.Ask.Code(c)
	c.U64(&l.Epoch)
	c.I64(&l.Until)
}

// flagLate is a bit in the encoded state of an epoch. If it is set, a list of late asks follows. An epoch without late
// asks is encoded as under earlier rules.
const flagLate = 0x80

// codeState encodes or decodes the epoch's state and its late asks.
func (p *Epoch) codeState(c *wire.Coder) {
	state := uint8(p.State)
	if len(p.Late) > 0 {
		state |= flagLate
	}
	c.U8(&state)
	if c.Decoding() {
		p.State, p.Late = EpochState(state&^flagLate), nil
	}
	if state&flagLate == 0 {
		return
	}
	wire.Records(c, &p.Late, MaxWorkers)
	if c.Decoding() && c.Err() == nil && len(p.Late) == 0 {
		c.Refuse("an empty list of late offers (asks) must be omitted")
	}
}

// lateIndex returns the index of a worker's ask in p.Late, or −1.
func (p *Epoch) lateIndex(worker ID) int {
	return slices.IndexFunc(p.Late, func(l LateAsk) bool { return l.Worker == worker })
}

// Opens returns the number of the epoch for which a worker must reveal its ask now to avoid a fine, or 0 if there is
// none.
func (p *Epoch) Opens(worker ID) uint64 {
	if i := p.lateIndex(worker); i >= 0 {
		return p.Late[i].Epoch
	}
	if p.MustOpen(worker) {
		return p.Number
	}
	return 0
}

// beginOpening starts the period in which workers reveal their sealed asks.
func (p *Epoch) beginOpening(e *Env) {
	p.State, p.Deadline = EpochOpening, e.Now+e.Params.RevealMillis
	if e.Rules.Has(RuleLateAsks) {
		p.OpenedAt, p.Deadline = e.Now, min(p.Deadline, e.Now+RevealWaitMillis)
	}
}

// expireOpening handles the deadline for revealing asks. It either waits longer for the asks that are still sealed, or
// continues without them.
func (p *Epoch) expireOpening(e *Env) {
	if until := p.OpenedAt + e.Params.RevealMillis; e.Rules.Has(RuleLateAsks) && e.Now < until {
		if !p.canGoOn(e) {
			p.Deadline = min(until, e.Now+RevealWaitMillis)
			return
		}
		for _, a := range p.Asks {
			if !a.Opened {
				p.Late = append(p.Late, LateAsk{a, p.Number, until})
			}
		}
		p.Asks = slices.DeleteFunc(p.Asks, func(a Ask) bool { return !a.Opened })
	}
	p.endOpening(e)
}

// canGoOn reports whether the auction round may continue although some workers have not revealed their sealed price
// offers. It may if two conditions hold. The missing offers come from no more parties than are assumed to collude. And
// at least one other worker offers to build.
//
// If more offers are missing, the farm is just slow, and its fastest workers must not set the price alone.
func (p *Epoch) canGoOn(e *Env) bool {
	all, shut := map[string]bool{}, map[string]bool{}
	offered := false
	for _, w := range e.Workers() {
		all[w.DomainIn(e.Pool)] = true
		if p.MustOpen(w.ID) {
			shut[w.DomainIn(e.Pool)] = true
		} else if _, open := findAsk(p.Asks, w.ID); open || p.SealedBy(w.ID) {
			offered = true
		}
	}
	return offered && len(shut) <= auction.Colluders(uint64(e.Params.GammaPPM), len(all))
}

// openLate accepts the reveal of an ask whose epoch has already continued without it, and returns the bond. The ask
// gets no work and sets no price.
func (m *Market) openLate(e *Env, at int, p *OpenAsk) Outcome {
	l := &m.Epoch.Late[at]
	if AskCommitment(e.Cluster, m.ID, p.Epoch, l.Worker, p.Price, p.Capacity, p.Nonce) != l.Commitment {
		return Refuse(CodeNoMatch, "the revealed offer does not match the sealed offer")
	}
	l.releaseBond(e, 0)
	m.Epoch.Late = slices.Delete(m.Epoch.Late, at, at+1)
	return Outcome{Subject: m.ID}
}

// lateDeadline returns the farm time at which the worker of the oldest late ask is fined, or 0 if there is no late ask.
func (p *Epoch) lateDeadline() int64 {
	if len(p.Late) == 0 {
		return 0
	}
	return p.Late[0].Until
}

// expireLate removes the oldest late ask, and fines its worker from the bond for not revealing it.
func (p *Epoch) expireLate(e *Env) {
	e.Touch()
	p.Late[0].forfeit(e)
	p.Late = slices.Delete(p.Late, 0, 1)
}

// forfeit fines a worker that never revealed its ask.
func (a *Ask) forfeit(e *Env) {
	a.chargeBond(e, e.askForfeit(), "forfeit")
	must(e.Ledger.Retire(a.Bond))
}
