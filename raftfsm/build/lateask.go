package build

import (
	"slices"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/wire"
)

// Since RulesOperated a few asks that stay shut do not hold up an epoch. It goes on without them,
// and their workers have the usual time to open them and keep their bonds. docs/spec/PROTOCOL.md, 10.3.

// patienceMillis is how long an epoch waits for asks before it looks whether it can go on. Since
// RulesGuarded it is also the time in which a bid is opened without a fine.
const patienceMillis = 2_000

// LateAsk is a sealed ask whose epoch went on without it. A worker has at most one in a pool.
type LateAsk struct {
	Ask
	Epoch uint64
	Until int64 // farm milliseconds; then its bond is forfeit
}

// Code is the canonical encoding.
func (l *LateAsk) Code(c *wire.Coder) {
	l.Ask.Code(c)
	c.U64(&l.Epoch)
	c.I64(&l.Until)
}

// flagLate is the bit of an epoch's state byte that says that late asks follow. An epoch without
// them is encoded as under earlier rules.
const flagLate = 0x80

// codeState codes the state and the late asks.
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

// late is the index of a worker's late ask, or −1.
func (p *Epoch) late(worker ID) int {
	return slices.IndexFunc(p.Late, func(l LateAsk) bool { return l.Worker == worker })
}

// Opens is the epoch whose ask a worker must open now to keep its bond, or 0.
func (p *Epoch) Opens(worker ID) uint64 {
	if i := p.late(worker); i >= 0 {
		return p.Late[i].Epoch
	}
	if p.MustOpen(worker) {
		return p.Number
	}
	return 0
}

// beginOpening starts the time for opening asks.
func (p *Epoch) beginOpening(e *Env) {
	p.State, p.Deadline = EpochOpening, e.Now+e.Params.RevealMillis
	if e.Rules.Has(RuleLateAsks) {
		p.OpenedAt, p.Deadline = e.Now, min(p.Deadline, e.Now+patienceMillis)
	}
}

// expireOpening waits on for the asks that are shut, or goes on without them.
func (p *Epoch) expireOpening(e *Env) {
	if until := p.OpenedAt + e.Params.RevealMillis; e.Rules.Has(RuleLateAsks) && e.Now < until {
		if !p.canGoOn(e) {
			p.Deadline = min(until, e.Now+patienceMillis)
			return
		}
		for _, a := range p.Asks {
			if !a.Opened {
				p.Late = append(p.Late, LateAsk{a, p.Number, until})
			}
		}
		p.Asks = slices.DeleteFunc(p.Asks, func(a Ask) bool { return !a.Opened })
	}
	p.opened(e)
}

// canGoOn says that the shut asks may all be colluders', and that another worker offers to build.
// If more are shut, the farm is slow, and its fastest workers must not set the price alone.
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

// openLate returns the bond of a late ask. The ask gets no work and sets no price.
func (m *Market) openLate(e *Env, at int, p *OpenAsk) Outcome {
	l := &m.Epoch.Late[at]
	if AskCommitment(e.Cluster, m.ID, p.Epoch, l.Worker, p.Price, p.Capacity, p.Nonce) != l.Commitment {
		return Refuse(CodeNoMatch, "the revealed offer does not match the sealed offer")
	}
	l.unbind(e, 0)
	m.Epoch.Late = slices.Delete(m.Epoch.Late, at, at+1)
	return Outcome{Subject: m.ID}
}

// lateDeadline is when the oldest late ask forfeits its bond, or 0.
func (p *Epoch) lateDeadline() int64 {
	if len(p.Late) == 0 {
		return 0
	}
	return p.Late[0].Until
}

// expireLate takes the bond of the oldest late ask.
func (p *Epoch) expireLate(e *Env) {
	e.Touch()
	p.Late[0].forfeit(e)
	p.Late = slices.Delete(p.Late, 0, 1)
}

// forfeit fines a worker whose ask was never opened.
func (a *Ask) forfeit(e *Env) {
	a.charge(e, e.askForfeit(), "forfeit")
	must(e.Ledger.Retire(a.Bond))
}
