package build

import (
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// The commands of RuleResale. A requester signs each.
const (
	TypeOffer         Type = 73 // offers a lease or tickets
	TypeWithdrawOffer Type = 74
	TypeTakeOffer     Type = 75 // buys what is offered
)

// LeaseKey tells a pool's auctioned leases apart. It stays the same when a lease is sold on.
type LeaseKey struct {
	Auction uint64
	Until   int64
}

// Code is the canonical encoding.
func (k *LeaseKey) Code(c *wire.Coder) { c.U64(&k.Auction); c.I64(&k.Until) }

// MakeOffer is the payload of TypeOffer. It replaces the sender's offer of the same lease, or of its tickets.
type MakeOffer struct {
	Pool  string
	Lease LeaseKey       // zero for tickets
	Units uint64         // tickets; 0 for a lease, which is offered with all periods that have not ended
	Price escrow.Credits // of the lease, or of one ticket
}

// Code is the canonical encoding.
func (m *MakeOffer) Code(c *wire.Coder) {
	c.String(&m.Pool, MaxNameBytes)
	m.Lease.Code(c)
	c.U64(&m.Units)
	m.Price.Code(c)
}

// WithdrawOffer is the payload of TypeWithdrawOffer.
type WithdrawOffer struct {
	Pool  string
	Offer uint64
}

// Code is the canonical encoding.
func (m *WithdrawOffer) Code(c *wire.Coder) { c.String(&m.Pool, MaxNameBytes); c.U64(&m.Offer) }

// TakeOffer is the payload of TypeTakeOffer. It repeats what the buyer saw, and is refused if that has changed.
type TakeOffer struct {
	Pool  string
	Offer uint64
	Units uint64         // all periods of the lease that have not ended, or some of the tickets
	Price escrow.Credits // as in MakeOffer
}

// Code is the canonical encoding.
func (m *TakeOffer) Code(c *wire.Coder) {
	c.String(&m.Pool, MaxNameBytes)
	c.U64(&m.Offer)
	c.U64(&m.Units)
	m.Price.Code(c)
}
