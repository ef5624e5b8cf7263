package raftfsm

import (
	"crypto/sha256"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// MaxEntryBytes limits the size of an entry's record when it is decoded.
const MaxEntryBytes = 64 << 20

// Balance records an account's credits after a Raft entry that changed the account.
type Balance struct {
	Account                ID
	Gone                   bool // the account was closed, such as the escrow of a settled build
	Available, Held, Stake escrow.Credits
}

// Code encodes or decodes the value in its canonical form.
func (b *Balance) Code(c *wire.Coder) {
	c.Bytes32(&b.Account)
	c.Bool(&b.Gone)
	b.Available.Code(c)
	b.Held.Code(c)
	b.Stake.Code(c)
}

// Entry is the log's record of one applied Raft entry, with its effects. An epoch of the transparency log is a list of
// such entries.
type Entry struct {
	Index     uint64
	Data      []byte // a canonical build.Batch, as it was proposed
	Codes     []uint32
	Movements []escrow.Movement
	Balances  []Balance // balances of the accounts that changed, sorted
}

// Code encodes or decodes the value in its canonical form.
func (e *Entry) Code(c *wire.Coder) {
	c.U64(&e.Index)
	c.Blob(&e.Data, MaxEntryBytes)
	wire.List(c, &e.Codes, build.MaxBatch, (*wire.Coder).U32)
	wire.Records(c, &e.Movements, 1<<20)
	wire.Records(c, &e.Balances, 1<<20)
}

// Chain returns the hash chain after a Raft entry: H("chain" ‖ previous chain ‖ index ‖ SHA-256(record)). The
// chain covers every entry since genesis. It is zero before the first entry.
func Chain(before ID, index uint64, record []byte) ID {
	return wire.NewHasher("chain").Fixed(before).U64(index).Fixed(sha256.Sum256(record)).Sum()
}

// TranscriptOf is a build's encoded transcript with its digest, as of the build's settlement.
type TranscriptOf struct {
	Build, Digest ID
	Bytes         []byte
}

// Applied holds the data that one entry produces for the log.
type Applied struct {
	Index       uint64
	Record      []byte // canonical Entry
	Chain       ID     // the hash chain after this entry
	Outcomes    []build.Outcome
	Transcripts []TranscriptOf // transcripts of the builds that settled in this entry
	FirstItem   uint64         // number of items that all earlier entries have produced
	Items       []Item
	// Bookings lists the credit movements in Record, each with the label that gives its purpose. WallMillis is the leader's
	// wall time at the last tick.
	Bookings   []escrow.Booking
	WallMillis int64
	// Debts lists the fines of this entry that became debts, because no stake was on hold to cover them. In each booking,
	// From is the worker that owes Amount.
	Debts []escrow.Booking
}

// entryOf returns the record of the current entry's effects.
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
