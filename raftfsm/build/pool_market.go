package build

import (
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// Market is the state of a pool that outlives single builds: asks and epochs, the candle auction and its leases,
// lottery tickets, and past prices. Each lane uses only its own part.
type Market struct {
	ID    ID // MarketID of the pool
	Pool  string
	Epoch Epoch
	// Seals is the number of shared beacon signatures that a batch pool has requested for drawing its builds' validators.
	// Sealing is true while the latest one has not arrived.
	Seals   uint64
	Sealing bool
	Candle  Candle
	Leases  []Reservation // running and to come, in order of start
	Lottery Lottery
	Resale  Resale
	Index   []Quote // newest last
}

// MarketID returns the id of a pool's market: H("pool" ‖ cluster ‖ name). The market's draws and transfer ids are
// derived from it.
func MarketID(cluster ID, pool string) ID {
	return wire.NewHasher("pool").Fixed(cluster).Text(pool).Sum()
}

// NewMarket returns the initial, empty market of a pool.
func NewMarket(cluster ID, pool string) *Market {
	return &Market{ID: MarketID(cluster, pool), Pool: pool}
}

// Code encodes or decodes the value in its canonical form.
func (m *Market) Code(c *wire.Coder) {
	m.codeHead(c)
	m.Epoch.Code(c)
}

// codeHead encodes or decodes all fields of the market except Epoch.
func (m *Market) codeHead(c *wire.Coder) {
	c.Bytes32(&m.ID)
	c.String(&m.Pool, MaxNameBytes)
	c.U64(&m.Seals)
	if codeFlagged(c, &m.Sealing, m.Resale.Made > 0) {
		m.Resale.Code(c)
	}
	m.Candle.Code(c)
	wire.Records(c, &m.Leases, maxReservations)
	m.Lottery.Code(c)
	wire.Records(c, &m.Index, maxQuotes)
}

// Quote is one entry in a pool's history of prices (its price index).
type Quote struct {
	At     int64 // farm milliseconds
	Kind   QuoteKind
	Amount escrow.Credits // per unit
	Units  uint64
}

// QuoteKind identifies the kind of price that a Quote records. Numbers are append-only.
type QuoteKind uint8

// These are the kinds of prices in a pool's price index.
const (
	QuoteBestBid  QuoteKind = 1 // the winning bid or lowest ask
	QuotePaid     QuoteKind = 2 // what is paid for a build
	QuoteTickets  QuoteKind = 3 // tickets sold, at their price
	QuoteLease    QuoteKind = 4 // a lease's winning bid, per period
	QuotePriority QuoteKind = 5 // what a place in the queue cost
)

func (k QuoteKind) String() string {
	return [...]string{"", "best bid", "paid", "tickets", "lease", "priority"}[min(k, QuotePriority)]
}

// Code encodes or decodes the value in its canonical form.
func (q *Quote) Code(c *wire.Coder) {
	c.I64(&q.At)
	c.U8((*uint8)(&q.Kind))
	q.Amount.Code(c)
	c.U64(&q.Units)
	if c.Decoding() && c.Err() == nil && (q.Kind < QuoteBestBid || q.Kind > QuotePriority) {
		c.Refuse("unknown kind of price quote %d", q.Kind)
	}
}

// maxQuotes is how many quotes a pool's price index keeps.
const maxQuotes = 64

// quote appends a price to the pool's price index. If the last entry has the same kind and amount, quote adds the units
// to that entry instead. It does nothing in a private pool.
func (e *Env) quote(kind QuoteKind, amount escrow.Credits, units uint64) {
	m := e.Market
	if m == nil || e.house() {
		return
	}
	e.Touch()
	if n := len(m.Index); n > 0 && m.Index[n-1].Kind == kind && m.Index[n-1].Amount == amount {
		m.Index[n-1].At, m.Index[n-1].Units = e.Now, m.Index[n-1].Units+units
		return
	}
	m.Index = append(m.Index, Quote{At: e.Now, Kind: kind, Amount: amount, Units: units})
	if n := len(m.Index) - maxQuotes; n > 0 {
		m.Index = m.Index[n:]
	}
}

// These are the purposes for which a market requests a beacon signature. The subject of the signed message is the
// market's id.
const (
	PurposeSeal    = "seal"    // round: number of the seal
	PurposeAsks    = "asks"    // round: number of the epoch
	PurposeCandle  = "candle"  // round: number of the lease auction
	PurposeLottery = "lottery" // round: number of the draw
)

// Demand returns the beacon signature that the market waits for, if any. If the market needs several signatures, it
// requests them one at a time.
func (m *Market) Demand() (Demand, bool) {
	switch {
	case m.Epoch.State == EpochTied: // comes first, because seals may follow one another for a long time
		return Demand{PurposeAsks, m.Epoch.Number}, true
	case m.Sealing:
		return Demand{PurposeSeal, m.Seals}, true
	case m.Candle.demands():
		return Demand{PurposeCandle, m.Candle.Number}, true
	case m.Lottery.demands():
		return Demand{PurposeLottery, m.Lottery.Draws}, true
	}
	return Demand{}, false
}

// Drawn makes the draw for which Demand requested a beacon signature. The caller must have verified the signature.
func (m *Market) Drawn(e *Env, d Demand, signature [48]byte, seed [32]byte) {
	switch d.Purpose {
	case PurposeSeal:
		m.drawSealed(e, d, signature, seed)
	case PurposeAsks:
		m.touchAllAround(e, func() { m.Epoch.breakTiesAndStart(e, signature) })
	case PurposeCandle:
		m.closeCandle(e, signature, seed)
	case PurposeLottery:
		m.drawTickets(e, signature, seed)
	}
}

// NextDeadline returns the next farm time at which Expire must be called. ok is false if the market has no deadline.
func (m *Market) NextDeadline() (at int64, ok bool) {
	earliest := func(t int64) {
		if t > 0 && (!ok || t < at) {
			at, ok = t, true
		}
	}
	earliest(m.Epoch.Deadline)
	earliest(m.Epoch.lateDeadline())
	earliest(m.Candle.Deadline)
	earliest(m.Lottery.Deadline)
	for i := range m.Leases {
		earliest(m.Leases[i].deadline())
	}
	return at, ok
}

// Expire handles one deadline of the market that has passed. The caller repeats the call until no deadline is due.
func (m *Market) Expire(e *Env) {
	due := func(t int64) bool { return t > 0 && t <= e.Now }
	switch {
	case due(m.Epoch.Deadline):
		m.touchAllAround(e, func() { m.Epoch.expire(e) })
		m.gatherRates(e)
	case due(m.Epoch.lateDeadline()):
		m.Epoch.expireLate(e)
	case due(m.Candle.Deadline):
		m.expireCandle(e)
	case due(m.Lottery.Deadline):
		m.expireLottery(e)
	default:
		m.expireLeases(e)
	}
}

// transferID returns the id of a ledger transfer in this market. round and purpose must distinguish it from every other
// transfer between the same accounts.
func (m *Market) transferID(e *Env, round uint64, purpose string, from, to ID) escrow.TransferID {
	return escrow.TransferIDOf(e.Cluster, m.ID, round, purpose, from, to)
}
