package build

import (
	"slices"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// Reservation is a lease of a worker. Between From and Until, the worker builds only for the lease's holder. Before
// RulesSecured it also validates only for the holder.
type Reservation struct {
	Auction     uint64 // the auction that sold it, 0 for a community lease
	Holder      ID
	Worker      ID
	From, Until int64 // farm milliseconds
	PerPeriod   escrow.Credits
	Holds       []escrow.TransferID // one per period, paid when the period ends; none for a community lease
	Begun       uint32              // periods that have begun
	Community   bool
	// Deposit is the winning bid, in a pool whose bids are refundable deposits. PerPeriod is then the rent. The holder gets
	// the deposit back when the lease ends.
	Deposit     escrow.Credits
	DepositHold escrow.TransferID
}

// maxReservations is the maximum number of leases in a pool, which is four per slot.
const maxReservations = 4 * maxSlots

// Code encodes or decodes the value in its canonical form.
func (r *Reservation) Code(c *wire.Coder) {
	c.U64(&r.Auction)
	c.Bytes32(&r.Holder)
	c.Bytes32(&r.Worker)
	c.I64(&r.From)
	c.I64(&r.Until)
	r.PerPeriod.Code(c)
	wire.List(c, &r.Holds, auction.MaxPeriods, func(c *wire.Coder, id *escrow.TransferID) { c.Bytes32((*[32]byte)(id)) })
	c.U32(&r.Begun)
	if codeFlagged(c, &r.Community, r.Deposit != 0) {
		r.Deposit.Code(c)
		c.Bytes32(&r.DepositHold)
		if c.Decoding() && c.Err() == nil && (r.Deposit <= 0 || r.Community) {
			c.Refuse("a lease has the invalid deposit %s", r.Deposit)
		}
	}
	if c.Decoding() && c.Err() == nil && (r.Until < r.From || r.Begun > uint32(max(1, len(r.Holds))) || r.Community != (len(r.Holds) == 0)) {
		c.Refuse("a lease is inconsistent: it has %d periods, %d have begun, and it runs from %d until %d", len(r.Holds), r.Begun, r.From, r.Until)
	}
}

// deadline returns the farm time at which the lease's next period begins, or the lease ends. A community lease has only
// one period.
func (r *Reservation) deadline() int64 {
	switch periods := uint32(max(1, len(r.Holds))); {
	case r.Begun == 0:
		return r.From
	case r.Begun < periods:
		return r.From + (r.Until-r.From)/int64(periods)*int64(r.Begun)
	}
	return r.Until
}

// insertLease inserts a lease into m.Leases, which is sorted by start time. So if one lease of a worker ends as another
// begins, the ending lease is handled first.
func (m *Market) insertLease(r Reservation) {
	at := len(m.Leases)
	for at > 0 && m.Leases[at-1].From > r.From {
		at--
	}
	m.Leases = slices.Insert(m.Leases, at, r)
}

// expireLeases handles one lease whose deadline has passed: it begins the lease's next period or ends the lease.
func (m *Market) expireLeases(e *Env) {
	for i := range m.Leases {
		r := &m.Leases[i]
		if r.deadline() > e.Now {
			continue
		}
		w := e.Worker(r.Worker)
		r.payPeriod(e, w)
		if r.Begun == uint32(max(1, len(r.Holds))) {
			if w != nil && w.LeasedTo == r.Holder {
				w.LeasedTo = ID{}
			}
			r.returnDeposit(e)
			m.dropOffers(func(o Offer) bool { return o.Lease == r.Key() })
			m.Leases = slices.Delete(m.Leases, i, i+1)
			return
		}
		m.beginPeriod(e, r, w)
		return
	}
}

// payPeriod settles the lease's current period, if one has begun. The worker is paid if it served the holder and still takes
// work. Otherwise the holder gets the amount back.
func (r *Reservation) payPeriod(e *Env, w *Worker) {
	if r.Begun == 0 || len(r.Holds) == 0 {
		return
	}
	hold := r.Holds[r.Begun-1]
	if w != nil && e.takesWork(w) && w.LeasedTo == r.Holder {
		must(e.Ledger.Post(hold, []escrow.Part{{To: r.Worker, Amount: r.PerPeriod, Purpose: "lease"}}))
		e.Ledger.Label(escrow.Label{Reference: e.Pool.Name})
	} else {
		must(e.Ledger.Void(hold))
	}
	must(e.Ledger.Retire(hold))
}

// beginPeriod begins the next period of a lease. From now on the worker builds only for the lease's holder, provided that the
// worker still takes work.
func (m *Market) beginPeriod(e *Env, r *Reservation, w *Worker) {
	r.Begun++
	switch there := w != nil && e.mayBeLeased(w) && w.Serves(r.Holder); {
	case there:
		w.LeasedTo = r.Holder
	case w != nil && w.LeasedTo == r.Holder:
		w.LeasedTo = ID{}
	}
}

// Leased gives waiting builds to the workers that their requesters have leased. It returns the builds that go to an
// ordinary auction instead, in the same order.
//
// A build goes to the auction if its requester has leased no worker that can serve it. It may also go there if the
// leased workers are busy and another worker is free (see overflowsToAuction).
func (m *Market) Leased(e *Env, waiting []*Build) []*Build {
	serving := m.leasedByHolder(e)
	if len(serving) == 0 {
		return waiting
	}
	var rest []*Build
	able := map[kind][]*Worker{} // by kind, the holder's workers that can serve it
	for _, b := range waiting {
		mine := serving[b.Requester]
		if len(mine) == 0 {
			rest = append(rest, b)
			continue
		}
		k := kindOf(b)
		if _, known := able[k]; !known {
			if len(able) == maxKinds {
				continue // a later entry looks at it
			}
			able[k] = e.eligibleAmong(b, mine)
		}
		if mine = b.untried(able[k]); len(mine) == 0 {
			rest = append(rest, b)
			continue
		}
		for _, w := range mine {
			if !b.canBegin(e, w) {
				continue
			}
			if begun, _ := b.appoint(e, w.ID, 0); begun {
				b.PriorityCharge = 0 // it kept no other build waiting
				e.Build(b.ID)
				break
			}
		}
		if b.overflowsToAuction(e) {
			rest = append(rest, b)
		}
	}
	return rest
}

// untried returns those of the given workers that have not tried this build before. If all have, it returns those that
// may try again. Before RulesGuarded it returns the list unchanged.
//
// Without this filter, a leased worker could take its tenant's build and give it up again and again, until the build
// expires.
func (b *Build) untried(workers []*Worker) []*Worker {
	if !b.Rules.Has(RuleLeasedDefaulterLeftOut) || len(b.Attempts) == 0 {
		return workers
	}
	if fresh := slices.DeleteFunc(slices.Clone(workers), func(w *Worker) bool { return b.tried(w.ID) }); len(fresh) > 0 {
		return fresh
	}
	return slices.DeleteFunc(slices.Clone(workers), func(w *Worker) bool { return !b.mayRetry(w.ID) })
}

// fineLeasedLimit fines a leased builder one validator's fee if its run hit a limit although other workers finished the
// build. It applies since RulesGuarded. A leased builder has no price to lose, so without the fine it could save the
// cost of a run by claiming a timeout.
func (b *Build) fineLeasedLimit(e *Env) {
	a := b.Builder()
	if !b.Rules.Has(RuleLeasedLimitFined) || e.Pool.Lane != LaneLease || !b.Posted || a == nil || !a.limited() || b.timesVary() {
		return
	}
	if _, ends := b.judgedWithinLimits(); ends {
		e.owe(a.Worker, min(b.Stake, e.Params.ValidatorFee))
	}
}

// leasedByHolder lists the leased workers by holder.
func (m *Market) leasedByHolder(e *Env) map[ID][]*Worker {
	out := map[ID][]*Worker{}
	for i := range m.Leases {
		r := &m.Leases[i]
		if w := e.Peek(r.Worker); r.Begun > 0 && w != nil && w.LeasedTo == r.Holder {
			out[r.Holder] = append(out[r.Holder], w)
		}
	}
	return out
}

// eligibleAmong returns those of the given workers that can serve b, now or after their current work. The caller passes
// the workers that b's requester has leased. The build then waits for one of the returned workers.
func (e *Env) eligibleAmong(b *Build, mine []*Worker) []*Worker {
	f := e.kindField(b)
	if !f.ok {
		return nil
	}
	var able []*Worker
	for _, w := range mine {
		if _, ok := domainAmong(f.Eligible, w.ID); ok {
			able = append(able, w)
		}
	}
	return able
}

// Lend gives an account a free lease that starts now. The lease uses one of the slots that the pool keeps for community
// projects.
func (m *Market) Lend(e *Env, p *Lend) Outcome {
	if e.Pool.Lane != LaneLease {
		return Refuse(CodeWrongState, "pool %q has no leases: its lane is %v", e.Pool.Name, e.Pool.Lane)
	}
	if p.Periods < 1 || p.Periods > auction.MaxPeriods {
		return Refuse(CodeMalformed, "the lease is for %d periods, want 1 to %d", p.Periods, auction.MaxPeriods)
	}
	if a, ok := e.Ledger.Account(p.Holder); !ok || a.Role != escrow.Requester {
		return Refuse(CodeUnknownAccount, "a community lease needs an existing requester's account")
	}
	community, _ := auction.CommunitySlots(uint64(e.Pool.Lease.Slots))
	if used := m.slotsUsed(true); used >= community {
		return Refuse(CodeBusy, "%d of the %d slots that pool %q keeps for community projects are already lent", used, community, e.Pool.Name)
	}
	free := m.leasable(e, []auction.CandleBid{{Bidder: p.Holder}})
	if len(free) == 0 {
		return Refuse(CodeBusy, "no worker of pool %q is free to be lent", e.Pool.Name)
	}
	// It does not matter to anybody which worker is lent, so farm time is random enough.
	worker := DrawnWorker(wire.NewHasher("lend").Fixed(m.ID).I64(e.Now).Sum(), free)
	r := Reservation{Holder: p.Holder, Worker: worker, From: e.Now, Until: e.Now + int64(p.Periods)*e.Pool.Lease.PeriodMillis, Community: true}
	m.insertLease(r)
	i := slices.IndexFunc(m.Leases, func(x Reservation) bool { return x.Worker == worker })
	m.beginPeriod(e, &m.Leases[i], e.Worker(worker))
	return Outcome{Subject: m.ID}
}
