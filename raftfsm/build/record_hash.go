package build

import (
	"encoding/binary"

	"gavel/raftfsm/wire"
)

// Part is a kind of record from which the state of a market or a build is hashed. Each
// ask, lot and allotted build of a market has a record of its own, and so have the long
// lists of a build. Hashing then costs as much as an entry changes, however large the
// market is or how many workers there are. A snapshot holds both whole. Numbers are
// append-only.
type Part uint8

// The parts of a market.
const (
	PartHead     Part = 0 // everything that has no part of its own
	PartAsk      Part = 1 // an ask of the present epoch, by worker
	PartNext     Part = 2 // an ask sealed for the next epoch, by worker
	PartLot      Part = 3 // a lot, by place; see lotID
	PartUnit     Part = 4 // an allotted build, by its id
	PartClearing Part = 5 // the epoch that was cleared last
)

// The parts of a build under RulesGrowth, beside its head.
const (
	PartEligible Part = 6 // the workers that it could go to
	PartNames    Part = 7 // the permutation of their domains
)

// candidates codes a list of workers as a part.
type candidates []Candidate

// Code is the canonical encoding.
func (l candidates) Code(c *wire.Coder) { wire.List(c, (*[]Candidate)(&l), MaxWorkers, codeCandidate) }

// InParts says that a build's lists of workers have records of their own.
func (b *Build) InParts() bool { return b.Rules.Has(RuleBuildInParts) }

// Part returns the record of a part, or nil if it is empty. Before RulesGrowth the head is
// the whole build.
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

// marketHead codes a market without its other parts.
type marketHead struct{ *Market }

// Code is the canonical encoding.
func (h marketHead) Code(c *wire.Coder) {
	h.codeHead(c)
	h.Epoch.codeHead(c)
}

// unitRecord codes a unit as a part.
type unitRecord struct{ *Unit }

// Code is the canonical encoding.
func (u unitRecord) Code(c *wire.Coder) { codeUnit(c, u.Unit) }

// lotID makes an id of a lot's place.
func lotID(place int) (id ID) {
	binary.BigEndian.PutUint64(id[24:], uint64(place))
	return id
}

// Part returns the record of a part, or nil if there is none of that name.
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

// EachPart calls visit for every part.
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

// remake runs a transition that changes many parts. It marks those from before and
// those from after it.
func (m *Market) remake(e *Env, transition func()) {
	m.EachPart(e.TouchPart)
	transition()
	m.EachPart(e.TouchPart)
}
