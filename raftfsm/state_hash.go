package raftfsm

import (
	"cmp"
	"crypto/sha256"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// recordKind identifies the type of a record in the state tree.
type recordKind uint8

const (
	kindHead        recordKind = 1 // time, counters, settled order
	kindAccount     recordKind = 2
	kindWorker      recordKind = 3
	kindBuild       recordKind = 4
	kindBalance     recordKind = 5
	kindTransfer    recordKind = 6
	kindOperator    recordKind = 7
	kindRequest     recordKind = 8
	kindKeys        recordKind = 9
	kindUnbonding   recordKind = 10
	kindPool        recordKind = 11
	kindMarket      recordKind = 12
	kindEvidence    recordKind = 13
	kindKeyring     recordKind = 14
	kindWithdrawals recordKind = 15
	kindSuccession  recordKind = 16
	kindRules       recordKind = 17
	kindLimit       recordKind = 18
	kindSales       recordKind = 19
	kindDebt        recordKind = 20
	kindMachine     recordKind = 21 // a worker's machine kind
	kindMembership  recordKind = 22
	kindOldGroups   recordKind = 23
	kindSpent       recordKind = 24
	kindLoan        recordKind = 25
	kindCIRule      recordKind = 26
	kindJob         recordKind = 27
	kindHost        recordKind = 28
	kindPenalty     recordKind = 29
	kindOrder       recordKind = 30
	kindTeam        recordKind = 35
	kindPlatforms   recordKind = 33
	kindBooks       recordKind = 44
	kindDeposit     recordKind = 45
	kindSpender     recordKind = 46
	kindOverpaid    recordKind = 47
	kindPresence    recordKind = 57
	kindReusable    recordKind = 58
	kindRetention   recordKind = 59
	kindPoolChange  recordKind = 64
	kindSandbox     recordKind = 65
	kindProfile     recordKind = 66
	kindRate        recordKind = 67
)

// recordKey identifies a record in the state tree. A market is stored as several records, whose keys
// differ in the fields part and name. A build may also be stored as several records, whose keys differ
// only in the field part.
type recordKey struct {
	kind recordKind
	id   ID
	part build.Part
	name ID
}

func (k recordKey) hash() [32]byte {
	h := wire.NewHasher("state-key").U64(uint64(k.kind)).Fixed(k.id)
	if k.part != build.PartHead {
		h = h.U64(uint64(k.part)).Fixed(k.name)
	}
	return h.Sum()
}

// stateHash maintains the hash of all records of the state. Applying an entry marks the records that it changes. Only
// the marked records are hashed again at the end of the entry.
type stateHash struct {
	tree    *stateTree
	root    ID // the hash after the last entry
	touched map[recordKey]struct{}
	buffer  []byte // scratch space for encoding a record
}

func newStateHash() *stateHash {
	return &stateHash{tree: newStateTree(), touched: map[recordKey]struct{}{}}
}

// touch marks a record as changed.
func (h *stateHash) touch(kind recordKind, id ID) {
	h.touched[recordKey{kind: kind, id: id}] = struct{}{}
}

// touchPart marks one part of a market as changed.
func (h *stateHash) touchPart(market ID, part build.Part, name ID) {
	h.touched[recordKey{kindMarket, market, part, name}] = struct{}{}
}

// touchList marks one of a build's worker lists as changed.
func (h *stateHash) touchList(id ID, part build.Part) {
	h.touched[recordKey{kind: kindBuild, id: id, part: part}] = struct{}{}
}

// hashTouched updates the hash for the records that were touched since the last
// call. Their order does not matter, because the tree depends only on the set of
// records.
func (h *stateHash) hashTouched(record func(recordKey) wire.Record) {
	for k := range h.touched {
		if r := record(k); r != nil {
			h.buffer = wire.Append(h.buffer[:0], r)
			h.tree.Set(k.hash(), sha256.Sum256(h.buffer))
		} else {
			h.tree.Delete(k.hash())
		}
	}
	h.touched = emptied(h.touched)
	h.root = h.tree.Root() // Root may write to the tree, so it must not run later under the read lock
}

// emptied returns an empty map. It reuses m unless m is large, as it is after a restart. A cleared map
// keeps its capacity, so iterating over a large one stays slow.
func emptied[K comparable, V any](m map[K]V) map[K]V {
	if len(m) > 1024 {
		return map[K]V{}
	}
	clear(m)
	return m
}

// rehash updates the state hash with the entry's changes.
func (s *State) rehash() {
	if s.rehearsed {
		s.forgetTouched()
		return
	}
	accounts, transfers := s.ledger.Touched()
	for _, id := range accounts {
		s.touch(kindBalance, id)
	}
	for _, id := range transfers {
		s.touch(kindTransfer, ID(id))
	}
	s.ledger.ResetTouched()
	s.touch(kindHead, ID{})
	s.collectConcerned()
	s.hashTouched(s.record)
}

// record returns the record with key k, or nil if there is none.
func (s *State) record(k recordKey) (r wire.Record) {
	switch k.kind {
	case kindHead:
		r = head{s}
	case kindBalance, kindTransfer:
		r = ledgerRecord(s.ledger, k)
	case kindAccount, kindWorker, kindOperator, kindUnbonding, kindLimit, kindDebt, kindLoan, kindMachine, kindHost, kindPenalty, kindRate:
		r = s.participants.record(k)
	case kindPresence, kindReusable:
		r = s.attendance.record(k)
	case kindKeyring:
		r = s.keyrings.record(k)
	case kindKeys, kindSuccession:
		r = s.groupKeys.record(k)
	case kindPool, kindPoolChange, kindMarket, kindSales:
		r = s.markets.record(k)
	case kindMembership:
		r = s.membership.record()
	case kindOldGroups:
		r = s.oldGroups.record()
	case kindBuild:
		r = s.builds.record(k)
	case kindRequest:
		r = s.requests.record(k)
	case kindSpent:
		r = cmp.Or(s.invitations.record(k), s.jobs.record(k))
	case kindTeam:
		r = s.teams.record(k)
	case kindCIRule, kindJob:
		r = s.jobs.record(k)
	case kindBooks, kindDeposit, kindSpender, kindOverpaid:
		r = s.books.record(k)
	case kindOrder:
		r = s.orders.record(k)
	case kindEvidence:
		r = &s.evidence
	case kindWithdrawals:
		r = &s.withdrawals
	case kindPlatforms:
		r = s.platforms.record()
	case kindRules:
		r = s.rules.record()
	case kindSandbox, kindProfile:
		r = s.profiles.record(k)
	case kindRetention:
		r = s.retention.record()
	}
	return r
}

// recordIn returns the record with an id, or nil if there is none.
func recordIn[T any, P interface {
	*T
	wire.Record
}](m map[ID]P, id ID) wire.Record {
	if r := m[id]; r != nil {
		return r
	}
	return nil
}

// ledgerRecord returns the record for key k from the ledger: an account's balance or a transfer. It returns nil if
// there is none.
func ledgerRecord(l *escrow.Ledger, k recordKey) wire.Record {
	if k.kind == kindBalance {
		if a, ok := l.Account(k.id); ok {
			return &a
		}
		return nil
	}
	if p, ok := l.Pending(escrow.TransferID(k.id)); ok {
		return &p
	}
	if l.Finished(escrow.TransferID(k.id)) {
		return finishedTransfer{}
	}
	return nil
}

// finishedTransfer is the record of a finished transfer. It holds no data.
type finishedTransfer struct{}

// Code encodes or decodes the value in its canonical form.
func (finishedTransfer) Code(c *wire.Coder) {
	over := uint8(1)
	c.U8(&over)
}
