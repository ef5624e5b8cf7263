package build

import (
	"encoding/binary"

	"gavel/raftfsm/wire"
)

// Part identifies one of the pieces into which a market or a build is split when the farm state is hashed. For example,
// each price offer in a market is a piece, and so is each of a build's long lists of workers. A Raft entry then
// rehashes only the pieces that it changes, however large the market or the pool is.
//
// A snapshot stores markets and builds whole. The values are encoded, so add new ones only at the end.
type Part uint8

// These are the records into which a market is split for the state hash.
const (
	PartHead     Part = 0 // everything that has no part of its own
	PartAsk      Part = 1 // an ask of the present epoch, by worker
	PartNext     Part = 2 // an ask sealed for the next epoch, by worker
	PartLot      Part = 3 // a lot, by place; see lotID
	PartUnit     Part = 4 // an allotted build, by its id
	PartClearing Part = 5 // the epoch that was cleared last
)

// These are the records that a build has in the state hash under RulesGrowth, in addition to PartHead.
const (
	PartEligible Part = 6 // the workers that it could go to
	PartNames    Part = 7 // the permutation of their domains
)

// candidates is a wire.Record that encodes a list of workers for the state hash.
type candidates []Candidate

// Code encodes or decodes the value in its canonical form.
func (l candidates) Code(c *wire.Coder) { wire.List(c, (*[]Candidate)(&l), MaxWorkers, codeCandidate) }

// InParts reports whether the build's lists of workers are separate records in the state hash.
func (b *Build) InParts() bool { return b.Rules.Has(RuleBuildInParts) }

// Part returns one of the build's records for the state hash, or nil if that part is empty. Before RulesGrowth,
// PartHead is the whole build.
func (b *Build) Part(part Part) wire.Record {
	switch {
	case !b.InParts() && part == PartHead:
		return b
	case part == PartHead:
		head := *b
		head.Eligible, head.Names, head.Kinds.Of, head.Classes.Of = nil, nil, nil, nil
		return &head
	case part == PartEligible && len(b.Kinds.Of)+len(b.Classes.Of) > 0:
		return eligibleWithKinds{b}
	case part == PartEligible && len(b.Eligible) > 0:
		return candidates(b.Eligible)
	case part == PartNames && len(b.Names) > 0:
		return candidates(b.Names)
	}
	return nil
}

// marketHead is a wire.Record that encodes a market without the parts that are separate records in the state hash.
type marketHead struct{ *Market }

// Code encodes or decodes the value in its canonical form.
func (h marketHead) Code(c *wire.Coder) {
	h.codeHead(c)
	h.Epoch.codeHead(c)
}

// unitRecord is a wire.Record that encodes a Unit for the state hash.
type unitRecord struct{ *Unit }

// Code encodes or decodes the value in its canonical form.
func (u unitRecord) Code(c *wire.Coder) { codeUnit(c, u.Unit) }

// lotID converts an index in Epoch.Lots to the id under which that element is stored in the hash of the farm state.
func lotID(place int) (id ID) {
	binary.BigEndian.PutUint64(id[24:], uint64(place))
	return id
}

// Part returns the market's record with the given part and name for the state hash, or nil if there is none.
func (m *Market) Part(part Part, name ID) wire.Record {
	p := &m.Epoch
	switch part {
	case PartHead:
		return marketHead{m}
	case PartAsk:
		if i, ok := findAsk(p.Asks, name); ok {
			return &p.Asks[i]
		}
	case PartNext:
		if i, ok := findAsk(p.Next, name); ok {
			return &p.Next[i]
		}
	case PartLot:
		if i := binary.BigEndian.Uint64(name[24:]); i < uint64(len(p.Lots)) {
			return &p.Lots[i]
		}
	case PartUnit:
		if i, ok := findUnit(p.Units, name); ok {
			return unitRecord{&p.Units[i]}
		}
	case PartClearing:
		if p.Last != nil {
			return p.Last
		}
	}
	return nil
}

// EachPart calls visit for each of the market's records in the state hash.
func (m *Market) EachPart(visit func(part Part, name ID)) {
	p := &m.Epoch
	visit(PartHead, ID{})
	for i := range p.Asks {
		visit(PartAsk, p.Asks[i].Worker)
	}
	for i := range p.Next {
		visit(PartNext, p.Next[i].Worker)
	}
	for i := range p.Lots {
		visit(PartLot, lotID(i))
	}
	for i := range p.Units {
		visit(PartUnit, p.Units[i].Build)
	}
	if p.Last != nil {
		visit(PartClearing, ID{})
	}
}

// touchAllAround runs a transition that may change many records of the market. It marks all records that exist before or after
// the transition as changed.
func (m *Market) touchAllAround(e *Env, transition func()) {
	m.EachPart(e.TouchPart)
	transition()
	m.EachPart(e.TouchPart)
}
