package raftfsm

import (
	"crypto/sha256"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// MaxEntryBytes bounds an entry's record that is read back.
const MaxEntryBytes = 64 << 20

// Balance is an account's money after an entry that touched it.
type Balance struct {
	Account                ID
	Gone                   bool // the account was closed: a settled build's escrow
	Available, Held, Stake escrow.Credits
}

// Code is the canonical encoding.
func (b *Balance) Code(c *wire.Coder) {
	c.Bytes32(&b.Account)
	c.Bool(&b.Gone)
	b.Available.Code(c)
	b.Held.Code(c)
	b.Stake.Code(c)
}

// Entry is one applied Raft entry and what came of it: an epoch is a list of them.
type Entry struct {
	Index     uint64
	Data      []byte // a canonical build.Batch, as it was proposed
	Codes     []uint32
	Movements []escrow.Movement
	Balances  []Balance // of the accounts that changed, sorted
}

// Code is the canonical encoding.
func (e *Entry) Code(c *wire.Coder) {
	c.U64(&e.Index)
	c.Blob(&e.Data, MaxEntryBytes)
	wire.List(c, &e.Codes, build.MaxBatch, (*wire.Coder).U32)
	wire.Records(c, &e.Movements, 1<<20)
	wire.Records(c, &e.Balances, 1<<20)
}

// Chain is H("chain" ‖ the chain before ‖ index ‖ SHA-256(record)): what binds
// every entry since genesis. Before the first it is zero.
func Chain(before ID, index uint64, record []byte) ID {
	return wire.NewHasher("chain").Fixed(before).U64(index).Fixed(sha256.Sum256(record)).Sum()
}

// TranscriptOf is a transcript as it was when its build settled.
type TranscriptOf struct {
	Build, Digest ID
	Bytes         []byte
}

// Applied is what one entry leaves for the log.
type Applied struct {
	Index       uint64
	Record      []byte // canonical Entry
	Chain       ID     // after it
	Outcomes    []build.Outcome
	Transcripts []TranscriptOf // of builds that settled in it
	FirstItem   uint64         // number of items that all earlier entries have left
	Items       []Item
	// Bookings are the record's movements with their labels, and WallMillis is the leader's clock at the last tick.
	Bookings   []escrow.Booking
	WallMillis int64
}

// entryOf is the record of what the entry under way did.
func entryOf(l *escrow.Ledger, index uint64, data []byte, outcomes []build.Outcome) *Entry {
	e := &Entry{Index: index, Data: data, Movements: l.Movements()}
	for i := range outcomes {
		e.Codes = append(e.Codes, uint32(outcomes[i].Code))
	}
	accounts, _ := l.Touched()
	for _, id := range accounts {
		a, ok := l.Account(id)
		e.Balances = append(e.Balances, Balance{Account: id, Gone: !ok, Available: a.Available, Held: a.Held, Stake: a.Stake})
	}
	return e
}
