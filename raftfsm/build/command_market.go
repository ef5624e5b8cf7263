package build

import (
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// MakePool is the payload of TypePool: a new pool.
type MakePool struct{ Pool Pool }

// Code encodes or decodes the value in its canonical form.
func (m *MakePool) Code(c *wire.Coder) { m.Pool.Code(c) }

// PlaceAsk is a worker's sealed ask (its price offer) for one epoch of a batch pool or a rate pool. Until the epoch
// opens, a second ask for the same epoch replaces the first.
type PlaceAsk struct {
	Pool       string
	Epoch      uint64
	Commitment ID // AskCommitment
}

// Code encodes or decodes the value in its canonical form.
func (m *PlaceAsk) Code(c *wire.Coder) {
	c.String(&m.Pool, MaxNameBytes)
	c.U64(&m.Epoch)
	c.Bytes32(&m.Commitment)
}

// OpenAsk is the command with which a worker reveals its sealed ask (its price offer).
type OpenAsk struct {
	Pool     string
	Epoch    uint64
	Price    escrow.Credits // per action, or in a metered pool per core-second
	Capacity uint64         // how many actions the worker takes in the epoch, at least 1
	Nonce    ID
}

// Code encodes or decodes the value in its canonical form.
func (m *OpenAsk) Code(c *wire.Coder) {
	c.String(&m.Pool, MaxNameBytes)
	c.U64(&m.Epoch)
	m.Price.Code(c)
	c.U64(&m.Capacity)
	c.Bytes32(&m.Nonce)
}

// AskCommitment returns the commitment that seals an ask: H("ask" ‖ cluster ‖ market ‖ epoch ‖ worker ‖ price
// ‖ capacity ‖ nonce).
func AskCommitment(cluster, market ID, epoch uint64, worker ID, price escrow.Credits, capacity uint64, nonce ID) ID {
	return wire.NewHasher("ask").Fixed(cluster).Fixed(market).U64(epoch).Fixed(worker).I64(int64(price)).U64(capacity).Fixed(nonce).Sum()
}

// LeaseBid is a bid to rent a slot of a lease pool for the periods First to Last. Periods are numbered from 1.
type LeaseBid struct {
	Pool      string
	Auction   uint64 // number of the auction; 0 means the one that runs, or a new one
	First     uint8
	Last      uint8
	PerPeriod escrow.Credits
}

// Code encodes or decodes the value in its canonical form.
func (m *LeaseBid) Code(c *wire.Coder) {
	c.String(&m.Pool, MaxNameBytes)
	c.U64(&m.Auction)
	c.U8(&m.First)
	c.U8(&m.Last)
	m.PerPeriod.Code(c)
}

// BuyTickets buys tickets of a lottery pool at its price.
type BuyTickets struct {
	Pool  string
	Count uint64
}

// Code encodes or decodes the value in its canonical form.
func (m *BuyTickets) Code(c *wire.Coder) { c.String(&m.Pool, MaxNameBytes); c.U64(&m.Count) }

// Lend is the admin's command that gives a free lease to an account. The lease uses one of the slots that a lease pool
// keeps for community projects.
type Lend struct {
	Pool    string
	Holder  ID
	Periods uint32
}

// Code encodes or decodes the value in its canonical form.
func (m *Lend) Code(c *wire.Coder) {
	c.String(&m.Pool, MaxNameBytes)
	c.Bytes32(&m.Holder)
	c.U32(&m.Periods)
}
