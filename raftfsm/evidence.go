package raftfsm

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Bounds of an epoch of the log: whichever is reached first ends it.
const (
	maxEpochEntries = 4096    // an auditor replays them one by one
	maxEpochBytes   = 4 << 20 // and reads them at once
)

// evidence is what the log does not hold yet: the chain over all entries, the open
// epoch, the settled builds that wait for their certificate, and what the present entry
// leaves for the log.
type evidence struct {
	*basis
	Chain        ID
	Before       ID     // the chain before the open epoch's first entry
	Epochs       uint64 // that have ended
	First        uint64 // index of the open epoch's first entry
	Entries      uint64 // in the open epoch
	Bytes        uint64
	Since        int64  // farm time of the first
	Items        uint64 // left so far, of all kinds
	certificates        // of the present group

	// What the entry under way leaves; not part of the record.
	transcripts []TranscriptOf
	items       []Item
}

// Code is the canonical encoding.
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

// leave adds an item for the log.
func (v *evidence) leave(i Item) { v.items = append(v.items, i) }

// settled adds a build's transcript. The build waits in q for its certificate from now on.
func (v *evidence) settled(t TranscriptOf, q *certificates) {
	v.transcripts = append(v.transcripts, t)
	q.add(waiting{t.Build, t.Digest})
}

// queue has the builds that wait for the present group's certificate.
func (v *evidence) queue() *certificates { return &v.certificates }

// bind adds an entry's record to the chain and to the open epoch. If the entry ends the
// epoch, it returns the epoch. The caller then fills in what depends on the state and
// leaves the item.
func (v *evidence) bind(index uint64, record []byte) (ended *EpochItem) {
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

// take hands over what the entry under way has left.
func (v *evidence) take(index uint64, record []byte, outcomes []build.Outcome) Applied {
	out := Applied{
		Index: index, Record: record, Chain: v.Chain, Outcomes: outcomes, Transcripts: v.transcripts,
		FirstItem: v.Items - uint64(len(v.items)), Items: v.items,
	}
	v.transcripts, v.items = nil, nil
	return out
}

// epochDeadline is when the open epoch ends, if it has an entry.
func (v *evidence) epochDeadline() (at int64, ok bool) {
	return v.Since + v.genesis.Params.EpochMillis, v.Entries > 0
}

// chain binds every entry so far.
func (v *evidence) chain() ID { return v.Chain }

// Extent is how much all entries have left for the log.
type Extent struct {
	Items  uint64
	Epochs uint64 // that have ended
	First  uint64 // index of the open epoch's first entry; 0 while it has none
}

func (v *evidence) extent() Extent { return Extent{v.Items, v.Epochs, v.First} }
