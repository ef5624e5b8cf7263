package build

import (
	"slices"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// EpochState is the state of a batch pool's current auction round (its epoch). Numbers are append-only.
type EpochState uint8

// These are the states of an epoch, which is one auction round of a batch pool.
const (
	EpochIdle      EpochState = 0 // no build waits; asks for the next epoch are taken
	EpochGathering EpochState = 1 // builds wait; asks are taken for a short time more
	EpochOpening   EpochState = 2 // workers open their sealed asks
	EpochTied      EpochState = 3 // all is opened; waits for the beacon signature that orders equal prices
	EpochRunning   EpochState = 4 // builds are allotted, to the cheapest asks first
)

func (s EpochState) String() string {
	return [...]string{"idle", "gathering", "opening", "tied", "running"}[min(s, EpochRunning)]
}

// Unit records that a batch pool has given one build to one worker's price offer (an ask), in the current auction
// round.
type Unit struct {
	Build ID
	Ask   uint32 // index in Asks
	Lot   uint32 // index in Lots
}

func findUnit(units []Unit, build ID) (int, bool) {
	return slices.BinarySearchFunc(units, build, func(u Unit, id ID) int { return wire.Compare32(u.Build, id) })
}

func codeUnit(c *wire.Coder, u *Unit) {
	c.Bytes32(&u.Build)
	c.U32(&u.Ask)
	c.U32(&u.Lot)
}

// Lot is a set of asks (workers' price offers) that can serve the same builds: their workers offer the platform and do
// not belong to the requester's operator. The builds of one Lot are priced together.
type Lot struct {
	Asks  []uint32         // indices in Asks, ascending
	Paid  []escrow.Credits // what the clearing pays each of Asks in all, in the same order
	Units uint64
}

// Code encodes or decodes the value in its canonical form.
func (l *Lot) Code(c *wire.Coder) {
	wire.List(c, &l.Asks, MaxWorkers, func(c *wire.Coder, v *uint32) { c.U32(v) })
	wire.List(c, &l.Paid, MaxWorkers, func(c *wire.Coder, v *escrow.Credits) { v.Code(c) })
	c.U64(&l.Units)
}

// Epoch is the state of a batch pool's auction rounds: the current round, and the sealed asks for the next one.
type Epoch struct {
	Number   uint64 // of the epoch that began last, from 1
	Bonds    uint64 // bonds held so far; the count makes their transfer ids unique
	State    EpochState
	OpenedAt int64
	Deadline int64
	Sigma    [48]byte // the signature from which ties between equal prices are broken
	Next     []Ask    // sealed for epoch Number+1, sorted by worker
	Asks     []Ask    // of epoch Number, sorted by worker
	Lots     []Lot
	Units    []Unit // sorted by build
	// ladders has one order book for each Lot, with the asks that have capacity left. It is not encoded, and is rebuilt
	// when needed.
	ladders []*auction.Standing
	// Last is the most recent epoch whose prices were fixed. It is kept so that anyone can recompute those prices.
	Last *Clearing
	// Late lists the sealed asks that were not revealed in time, so that their epochs continued without them. The oldest
	// comes first.
	Late []LateAsk
}

// Clearing is the record of a finished epoch of a batch pool: its asks, the builds allotted to them, and the payments.
type Clearing struct {
	Number   uint64
	ClosedAt int64
	Sigma    [48]byte
	Reserve  escrow.Credits
	Asks     []Ask
	Lots     []Lot
	Units    []Unit
}

// AsksOpen reports whether the current epoch has revealed asks while its prices are not fixed yet. During that time
// only the coordinators may read the asks.
func (m *Market) AsksOpen() bool {
	l := &m.Epoch
	if l.Last != nil && l.Last.Number >= l.Number {
		return false
	}
	return slices.ContainsFunc(l.Asks, func(a Ask) bool { return a.Opened })
}

// Code encodes or decodes the value in its canonical form.
func (l *Clearing) Code(c *wire.Coder) {
	c.U64(&l.Number)
	c.I64(&l.ClosedAt)
	wire.Fixed48(c, &l.Sigma)
	l.Reserve.Code(c)
	wire.Records(c, &l.Asks, MaxWorkers)
	wire.Records(c, &l.Lots, maxLots)
	wire.List(c, &l.Units, maxUnits, codeUnit)
	if c.Decoding() && c.Err() == nil && (l.Reserve < 0 || !l.Coherent()) {
		c.Refuse("a cleared epoch lists offers (asks) or units out of order, or refers to unknown offers")
	}
}

// Coherent reports whether the record is consistent: asks and units are sorted, lots and units refer to existing asks,
// and the counts in asks and lots match the units.
func (l *Clearing) Coherent() bool { return coherent(l.Asks, l.Lots, l.Units, true) }

func coherent(asks []Ask, lots []Lot, units []Unit, paid bool) bool {
	if !inOrder(asks) {
		return false
	}
	given, sold := make([]uint64, len(asks)), make([]uint64, len(lots))
	for i := range lots {
		lot := &lots[i]
		if paid && len(lot.Paid) != len(lot.Asks) {
			return false
		}
		for j, at := range lot.Asks {
			if int64(at) >= int64(len(asks)) || j > 0 && lot.Asks[j-1] >= at {
				return false
			}
		}
	}
	for i, u := range units {
		if int64(u.Lot) >= int64(len(lots)) || i > 0 && wire.Compare32(units[i-1].Build, u.Build) >= 0 {
			return false
		}
		if _, found := slices.BinarySearch(lots[u.Lot].Asks, u.Ask); !found {
			return false
		}
		given[u.Ask]++
		sold[u.Lot]++
	}
	for i := range asks {
		if a := &asks[i]; a.Given != given[i] || a.Given > a.Capacity {
			return false
		}
	}
	for i := range lots {
		if lots[i].Units != sold[i] || paid && sold[i] == 0 && slices.ContainsFunc(lots[i].Paid, func(c escrow.Credits) bool { return c != 0 }) {
			return false
		}
	}
	return true
}

// inOrder reports whether asks are sorted by worker, with at most one ask per worker.
func inOrder(asks []Ask) bool {
	for i := range asks {
		if i > 0 && wire.Compare32(asks[i-1].Worker, asks[i].Worker) >= 0 {
			return false
		}
	}
	return true
}

// These constants limit the size of a batch pool's epoch.
const (
	maxUnits    = 8192    // further builds wait for the next epoch
	maxLots     = 64      // sets of asks; builds that would need more wait too
	MaxCapacity = 1 << 32 // units of one ask
)

// codeHead encodes or decodes the epoch's fields that are not stored as separate records in the state hash.
func (p *Epoch) codeHead(c *wire.Coder) {
	c.U64(&p.Number)
	c.U64(&p.Bonds)
	p.codeState(c)
	c.I64(&p.OpenedAt)
	c.I64(&p.Deadline)
	wire.Fixed48(c, &p.Sigma)
}

// Code encodes or decodes the value in its canonical form.
func (p *Epoch) Code(c *wire.Coder) {
	p.codeHead(c)
	wire.Records(c, &p.Next, MaxWorkers)
	wire.Records(c, &p.Asks, MaxWorkers)
	wire.Records(c, &p.Lots, maxLots)
	wire.List(c, &p.Units, maxUnits, codeUnit)
	cleared := p.Last != nil
	c.Bool(&cleared)
	if cleared {
		if p.Last == nil {
			p.Last = &Clearing{}
		}
		p.Last.Code(c)
	}
	switch {
	case !c.Decoding() || c.Err() != nil:
	case p.State > EpochRunning:
		c.Refuse("unknown epoch state %d", p.State)
	case !inOrder(p.Next) || !coherent(p.Asks, p.Lots, p.Units, false):
		c.Refuse("an epoch lists offers (asks) or units out of order, or refers to unknown offers")
	}
}

// TieOf returns the tie-breaker for an operator's asks: H("tie" ‖ σ ‖ operator). At equal prices, the ask with the
// lowest tie-breaker is served first.
func TieOf(sigma [48]byte, operator ID) ID {
	return wire.NewHasher("tie").Var(sigma[:]).Fixed(operator).Sum()
}

// breakTiesAndStart gives each ask its tie-breaker, and starts the epoch. The tie-breakers come from the beacon signature sigma,
// which nobody knew when the asks were sealed.
func (p *Epoch) breakTiesAndStart(e *Env, sigma [48]byte) {
	for i := range p.Asks {
		a := &p.Asks[i]
		var operator string
		if w := e.Peek(a.Worker); w != nil {
			operator = w.Operator
		}
		a.Operator = wire.NewHasher("operator").Text(operator).Sum()
		a.Tie = TieOf(sigma, a.Operator)
	}
	p.Sigma = sigma
	p.State, p.OpenedAt, p.Deadline = EpochRunning, e.Now, e.Now+e.Pool.Batch.EpochMillis
}

// expire advances the epoch to its next state when its deadline has passed.
func (p *Epoch) expire(e *Env) {
	p.Deadline = 0
	switch p.State {
	case EpochGathering:
		if p.extendGathering(e) {
			return
		}
		if len(p.Next) == 0 {
			p.State = EpochIdle // Dispatch gathers again while work waits
			return
		}
		p.Number++
		p.Asks, p.Next = p.Next, nil
		p.dropGone(e)
		if len(p.Asks) == 0 {
			p.State = EpochIdle
			return
		}
		p.beginOpening(e)
	case EpochOpening:
		p.expireOpening(e)
	case EpochRunning:
		p.fixPrices(e)
	}
}

// fixPrices computes what each worker is paid, at the end of a batch pool's auction round (an epoch). Each Lot, a set
// of price offers that can serve the same builds, is priced separately by the pool's pricing rule. An offer can belong
// to several Lots. In each, it counts only with the capacity that the other Lots have not used.
func (p *Epoch) fixPrices(e *Env) {
	given := make([][]uint64, len(p.Lots)) // by lot and ask
	for i := range given {
		given[i] = make([]uint64, len(p.Asks))
	}
	for _, u := range p.Units {
		given[u.Lot][u.Ask]++
	}
	rates := make([][]escrow.Credits, len(p.Lots))
	for i := range p.Lots {
		rates[i] = p.clearLot(e, &p.Lots[i], given[i])
	}
	for i := range p.Asks {
		p.Asks[i].releaseBond(e, 0)
	}
	number, units := p.Number, p.Units
	p.Last = &Clearing{Number: p.Number, ClosedAt: e.Now, Sigma: p.Sigma, Reserve: e.Pool.Batch.Reserve, Asks: p.Asks, Lots: p.Lots, Units: p.Units}
	p.State, p.Asks, p.Lots, p.Units, p.ladders = EpochIdle, nil, nil, nil, nil
	for _, u := range units {
		b := e.Build(u.Build)
		if b == nil || b.Epoch != number {
			continue
		}
		b.Priced, b.Share = true, rates[u.Lot][u.Ask]
		if b.State == Pricing {
			b.settle(e.forBuild(b))
		}
	}
}

// clearLot prices one Lot. It returns the payment per build for each ask, which is the worker's total payment divided
// by its number of builds, rounded down.
func (p *Epoch) clearLot(e *Env, lot *Lot, given []uint64) []escrow.Credits {
	rates := make([]escrow.Credits, len(p.Asks))
	lot.Paid = make([]escrow.Credits, len(lot.Asks))
	if lot.Units == 0 {
		return rates
	}
	var asks []auction.Ask
	var takes []int // positions in lot.Asks of those with capacity
	best := maxAmount
	for j, i := range lot.Asks {
		a := &p.Asks[i]
		if left := a.capacityLeft(given[i]); left > 0 {
			asks, takes = append(asks, auction.Ask{Tie: a.Tie, Price: a.Price, Capacity: left}), append(takes, j)
			best = min(best, a.Price)
		}
	}
	outcome, err := auction.ClearBatch(asks, lot.Units, e.Pool.Batch.Reserve, e.Pool.Batch.Pricing)
	must(err)
	var total escrow.Credits
	for n, j := range takes {
		i := lot.Asks[j]
		if outcome.Allocation[n] != given[i] {
			panic("build: broken invariant: an epoch allotted otherwise than it is cleared")
		}
		lot.Paid[j] = outcome.Payments[n]
		total += outcome.Payments[n] // each unit at most the reserve, and maxUnits of them
		if given[i] > 0 {
			rates[i] = outcome.Payments[n] / escrow.Credits(given[i])
		}
	}
	e.quote(QuoteBestBid, best, lot.Units)
	e.quote(QuotePaid, total/escrow.Credits(lot.Units), lot.Units)
	return rates
}

// capacityLeft returns for how many builds the ask counts when one Lot (a set of asks that are priced together) is
// priced. The argument is the number of builds that the ask has got in that Lot. The result is that number plus the
// ask's unused capacity. Nothing is added if the ask was closed or passed over, because it could take no more builds.
func (a *Ask) capacityLeft(given uint64) uint64 {
	if a.Closed || a.Passed {
		return given
	}
	return given + a.Capacity - a.Given
}
