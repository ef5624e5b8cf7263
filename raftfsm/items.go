package raftfsm

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// CertifiedItem is a settled build whose transcript the group has signed.
type CertifiedItem struct {
	Build       ID
	Transcript  ID
	Certificate build.Certificate
}

// Code is the canonical encoding.
func (i *CertifiedItem) Code(c *wire.Coder) {
	c.Bytes32(&i.Build)
	c.Bytes32(&i.Transcript)
	i.Certificate.Code(c)
}

// EpochItem is an epoch that has ended.
type EpochItem struct {
	Number      uint64 // from 1, without gaps
	First, Last uint64 // Raft indexes of the first and the last entry; the range may have gaps
	Entries     uint64
	Before      ID // the hash chain before the epoch's first entry
	Chain       ID // the hash chain after the epoch's last entry
	State       ID // the state hash after the epoch's last entry
	FarmMillis  int64
	WallMillis  int64
	// Secrets lists the builds and pools about which the epoch's entries contain data that is not public yet.
	// Only coordinators may read the entries until State.Secret returns false for every element.
	Secrets []Secret
}

// Code is the canonical encoding.
func (e *EpochItem) Code(c *wire.Coder) {
	c.U64(&e.Number)
	c.U64(&e.First)
	c.U64(&e.Last)
	c.U64(&e.Entries)
	c.Bytes32(&e.Before)
	c.Bytes32(&e.Chain)
	c.Bytes32(&e.State)
	c.I64(&e.FarmMillis)
	c.I64(&e.WallMillis)
	wire.Records(c, &e.Secrets, MaxUnderWay+MaxPools)
}

// Item is one record for the log. Exactly one of its fields is set.
type Item struct {
	Epoch      *EpochItem
	Certified  *CertifiedItem
	Key        *KeyItem
	Withdrawal *WithdrawalItem
	Handover   *HandoverItem
	Roster     *RosterItem
}

// These constants identify the item kinds in the encoding. Numbers are append-only.
const (
	itemEpoch      = 1
	itemCertified  = 2
	itemKey        = 3
	itemWithdrawal = 4
	itemHandover   = 5
	itemRoster     = 6
)

// Code is the canonical encoding.
func (i *Item) Code(c *wire.Coder) {
	var kind uint8
	switch {
	case i.Epoch != nil:
		kind = itemEpoch
	case i.Certified != nil:
		kind = itemCertified
	case i.Key != nil:
		kind = itemKey
	case i.Withdrawal != nil:
		kind = itemWithdrawal
	case i.Handover != nil:
		kind = itemHandover
	case i.Roster != nil:
		kind = itemRoster
	}
	c.U8(&kind)
	switch kind {
	case itemEpoch:
		codeItem(c, &i.Epoch)
	case itemCertified:
		codeItem(c, &i.Certified)
	case itemKey:
		codeItem(c, &i.Key)
	case itemWithdrawal:
		codeItem(c, &i.Withdrawal)
	case itemHandover:
		codeItem(c, &i.Handover)
	case itemRoster:
		codeItem(c, &i.Roster)
	default:
		c.Refuse("unknown kind of item %d", kind)
	}
}

// codeItem encodes or decodes the record that p points to.
func codeItem[T any, P interface {
	*T
	wire.Record
}](c *wire.Coder, p *P) {
	if c.Decoding() {
		*p = new(T)
	}
	(*p).Code(c)
}
