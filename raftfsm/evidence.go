package raftfsm

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// An epoch of the log ends when it reaches either of these limits.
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

// settled adds a build's transcript, and queues the build in q for its certificate.
func (v *evidence) settled(t TranscriptOf, q *certificates) {
	v.transcripts = append(v.transcripts, t)
	q.add(waiting{t.Build, t.Digest})
}

// queue returns the builds that wait for the current group's certificate.
func (v *evidence) queue() *certificates { return &v.certificates }

// bind adds an entry's record to the hash chain and to the open epoch. If the entry ends the epoch, bind
// returns an EpochItem for the log. The caller must then set the item's State and Secrets, and pass the
// item to v.leave.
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

// take returns the output of the current entry and clears it.
func (v *evidence) take(index uint64, record []byte, outcomes []build.Outcome) Applied {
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
