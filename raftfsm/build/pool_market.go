package build

import (
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// Market is what a pool keeps between builds: asks and epochs, the candle auction and
// its leases, lottery tickets, and past prices. Each lane uses its own part.
type Market struct {
	ID    ID // MarketID of the pool
	Pool  string
	Epoch Epoch
	// Seals counts the signatures that batch builds share for their draws. Sealing says
	// that the last one is awaited.
	Seals   uint64
	Sealing bool
	Candle  Candle
	Leases  []Reservation // running and to come, in order of start
	Lottery Lottery
	Resale  Resale
	Index   []Quote // newest last
}

// MarketID is H("pool" ‖ cluster ‖ name). The market's draws and transfers are named by
// it.
func MarketID(cluster ID, pool string) ID {
	return wire.NewHasher("pool").Fixed(cluster).Text(pool).Sum()
}

// NewMarket is a pool's market before anything has happened.
func NewMarket(cluster ID, pool string) *Market {
	return &Market{ID: MarketID(cluster, pool), Pool: pool}
}

// Code is the canonical encoding.
func (m *Market) Code(c *wire.Coder) {
	m.codeHead(c)
	m.Epoch.Code(c)
}

// codeHead codes everything but the epoch.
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

// Quote is a point of a pool's price index.
type Quote struct {
	At     int64 // farm milliseconds
	Kind   QuoteKind
	Amount escrow.Credits // per unit
	Units  uint64
}

// QuoteKind says which price a quote is. Numbers are append-only.
type QuoteKind uint8

// The kinds of quotes.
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

// Code is the canonical encoding.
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

// quote adds a point to the price index. If it repeats the last point, its units are
// added to that.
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

// The purposes of the beacon for markets; the subject is the market's id.
const (
	PurposeSeal    = "seal"    // round: number of the seal
	PurposeAsks    = "asks"    // round: number of the epoch
	PurposeCandle  = "candle"  // round: number of the lease auction
	PurposeLottery = "lottery" // round: number of the draw
)

// Demand returns the signature that the market waits for, if any. If it waits for
// several, they are demanded one after the other.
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

// Drawn applies the signature that Demand asked for, which the caller has verified.
func (m *Market) Drawn(e *Env, d Demand, signature [48]byte, seed [32]byte) {
	switch d.Purpose {
	case PurposeSeal:
		m.unseal(e, d, signature, seed)
	case PurposeAsks:
		m.remake(e, func() { m.Epoch.tied(e, signature) })
	case PurposeCandle:
		m.closeCandle(e, signature, seed)
	case PurposeLottery:
		m.drawTickets(e, signature, seed)
	}
}

// NextDeadline is the farm time at which Expire has something to do.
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

// Expire does one thing that is due. The caller repeats it until nothing is due.
func (m *Market) Expire(e *Env) {
	due := func(t int64) bool { return t > 0 && t <= e.Now }
	switch {
	case due(m.Epoch.Deadline):
		m.remake(e, func() { m.Epoch.expire(e) })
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

// transferID names a movement of the market's: round and purpose tell it from
// every other between the same accounts.
func (m *Market) transferID(e *Env, round uint64, purpose string, from, to ID) escrow.TransferID {
	return escrow.TransferIDOf(e.Cluster, m.ID, round, purpose, from, to)
}
