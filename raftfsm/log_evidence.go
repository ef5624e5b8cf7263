package raftfsm

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// These constants limit an epoch, the stretch of Raft entries that the transparency log publishes as one piece. An
// epoch ends when it reaches either limit.
const (
	maxEpochEntries = 4096    // an auditor replays an epoch's entries one by one
	maxEpochBytes   = 4 << 20 // an auditor reads a whole epoch at once
)

// evidence holds the data that is not in the log yet: the hash chain over all entries, the open epoch, the
// settled builds that wait for their certificate, and the current entry's items.
type evidence struct {
	*basis
	Chain        ID
	Before       ID     // the hash chain before the open epoch's first entry
	Epochs       uint64 // number of finished epochs
	First        uint64 // index of the open epoch's first entry
	Entries      uint64 // number of entries in the open epoch
	Bytes        uint64
	Since        int64  // farm time of the open epoch's first entry
	Items        uint64 // number of items produced so far, of all kinds
	certificates        // the current group's queue

	// These fields hold the output of the current entry. They are not encoded.
	transcripts []TranscriptOf
	items       []Item
}

// Code encodes or decodes the value in its canonical form.
func (v *evidence) Code(c *wire.Coder) {
	c.Bytes32(&v.Chain)
	c.Bytes32(&v.Before)
	c.U64(&v.Epochs)
	c.U64(&v.First)
	c.U64(&v.Entries)
	c.U64(&v.Bytes)
	c.I64(&v.Since)
	c.U64(&v.Items)
	v.certificates.Code(c)
}

func (v *evidence) rebuild() { v.touch(kindEvidence, ID{}) }

// addItem adds an item that the current entry produces for the transparency log.
func (v *evidence) addItem(i Item) { v.items = append(v.items, i) }

// addSettled adds a build's transcript, and queues the build in q for its certificate.
func (v *evidence) addSettled(t TranscriptOf, q *certificates) {
	v.transcripts = append(v.transcripts, t)
	q.add(uncertifiedBuild{t.Build, t.Digest})
}

// queue returns the settled builds that wait for the current coordinator group to certify their transcripts.
func (v *evidence) queue() *certificates { return &v.certificates }

// chainEntry adds an entry's record to the hash chain and to the open epoch. If the entry ends the epoch, it returns an
// EpochItem for the log. The caller must then set the item's State and Secrets, and pass the item to v.addItem.
func (v *evidence) chainEntry(index uint64, record []byte) (ended *EpochItem) {
	v.certifyNext()
	if v.Entries == 0 {
		v.First, v.Since, v.Before = index, v.now, v.Chain
	}
	v.Chain = Chain(v.Chain, index, record)
	v.Entries++
	v.Bytes += uint64(len(record))
	if v.Entries >= maxEpochEntries || v.Bytes >= maxEpochBytes || v.now >= v.Since+v.genesis.Params.EpochMillis {
		v.Epochs++
		ended = &EpochItem{Number: v.Epochs, First: v.First, Last: index, Entries: v.Entries, Before: v.Before, Chain: v.Chain, FarmMillis: v.now, WallMillis: v.wall}
		v.First, v.Entries, v.Bytes, v.Since = 0, 0, 0, 0
		v.Items++
	}
	v.Items += uint64(len(v.items))
	v.touch(kindEvidence, ID{})
	return ended
}

// takeOutput returns the output of the current entry and clears it.
func (v *evidence) takeOutput(index uint64, record []byte, outcomes []build.Outcome) Applied {
	out := Applied{
		Index: index, Record: record, Chain: v.Chain, Outcomes: outcomes, Transcripts: v.transcripts,
		FirstItem: v.Items - uint64(len(v.items)), Items: v.items,
	}
	v.transcripts, v.items = nil, nil
	return out
}

// epochDeadline returns the farm time at which the open epoch ends. ok is false if the epoch has no entries.
func (v *evidence) epochDeadline() (at int64, ok bool) {
	return v.Since + v.genesis.Params.EpochMillis, v.Entries > 0
}

// chain returns the hash chain over all entries so far.
func (v *evidence) chain() ID { return v.Chain }

// Extent counts the items and epochs that applied entries have produced for the log.
type Extent struct {
	Items  uint64
	Epochs uint64 // number of finished epochs
	First  uint64 // index of the open epoch's first entry; 0 if the epoch has no entries
}

func (v *evidence) extent() Extent { return Extent{v.Items, v.Epochs, v.First} }

// CertifiedItem is the log's record of a settled build whose transcript the coordinators have signed with their group
// key.
type CertifiedItem struct {
	Build       ID
	Transcript  ID
	Certificate build.Certificate
}

// Code encodes or decodes the value in its canonical form.
func (i *CertifiedItem) Code(c *wire.Coder) {
	c.Bytes32(&i.Build)
	c.Bytes32(&i.Transcript)
	i.Certificate.Code(c)
}

// EpochItem is the log's record of a finished epoch, which is a stretch of Raft entries that is published as one piece.
type EpochItem struct {
	Number      uint64 // from 1, without gaps
	First, Last uint64 // Raft indexes of the first and the last entry; the range may have gaps
	Entries     uint64
	Before      ID // the hash chain before the epoch's first entry
	Chain       ID // the hash chain after the epoch's last entry
	State       ID // the state hash after the epoch's last entry
	FarmMillis  int64
	WallMillis  int64
	// Secrets lists the builds and pools whose data in this part of the log is not public yet, such as the bids of a build
	// without a verdict. As long as State.Secret returns true for any element, only coordinators may read these log
	// entries.
	Secrets []Secret
}

// Code encodes or decodes the value in its canonical form.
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

// Code encodes or decodes the value in its canonical form.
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
