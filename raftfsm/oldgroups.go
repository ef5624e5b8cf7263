package raftfsm

import (
	"slices"

	"gavel/raftfsm/beacon"
	"gavel/raftfsm/wire"
)

// Bounds of groups that were replaced.
const (
	// maxOldGroups is how many may have builds at once. A further handover waits; builds never do.
	maxOldGroups = 16
	// lostMillis is how long such a group may leave all that is asked of it unanswered. It is
	// many times what the restart of a coordinator takes.
	lostMillis = 60_000
)

// oldGroup is a group that was replaced and still serves the builds that began with it.
type oldGroup struct {
	Keys   KeyGeneration
	Roster uint64
	Builds []ID // that have not settled, sorted
	certificates
	Deadline int64 // when it counts as lost; 0 while nothing is asked of it
	Lost     bool  // nothing is asked of it any more: its remaining builds have their verdicts
}

// Code is the canonical encoding.
func (o *oldGroup) Code(c *wire.Coder) {
	o.Keys.Code(c)
	c.U64(&o.Roster)
	wire.List(c, &o.Builds, MaxUnderWay, (*wire.Coder).Bytes32)
	o.certificates.Code(c)
	c.I64(&o.Deadline)
	c.Bool(&o.Lost)
}

// oldGroups lets builds end under the key and roster that they began with, since
// build.RulesOperated. A build that no old group has belongs to the present one.
type oldGroups struct {
	*basis
	builds   *builds
	evidence *evidence

	groups []*oldGroup       // oldest first
	lost   []beacon.GroupKey // the newest keys of groups that were lost: later keys certified for them
}

// Code is the canonical encoding.
func (gs *oldGroups) Code(c *wire.Coder) {
	wire.List(c, &gs.groups, maxOldGroups, codePointer[oldGroup])
	wire.Records(c, &gs.lost, maxFormerKeys)
}

func (gs *oldGroups) record() wire.Record {
	if len(gs.groups)+len(gs.lost) == 0 {
		return nil
	}
	return gs
}

func (gs *oldGroups) rebuild() { gs.edit() }

// edit marks the record as changed.
func (gs *oldGroups) edit() { gs.touch(kindOldGroups, ID{}) }

// all returns the groups, oldest first. A caller that changes one calls edit.
func (gs *oldGroups) all() []*oldGroup { return gs.groups }

// full says that no further group can be replaced now.
func (gs *oldGroups) full() bool { return len(gs.groups) >= maxOldGroups }

// of returns the old group of a live build, nil if it belongs to the present one.
func (gs *oldGroups) of(id ID) *oldGroup {
	for _, o := range gs.groups {
		if _, ok := slices.BinarySearchFunc(o.Builds, id, wire.Compare32); ok {
			return o
		}
	}
	return nil
}

// retire makes the present group an old one. It keeps the builds that have begun and those that
// wait for their certificate. Builds that have only waited pass to the new group.
func (gs *oldGroups) retire(keys *KeyGeneration, roster uint64) {
	q := gs.evidence.queue()
	o := &oldGroup{Keys: *keys, Roster: roster, certificates: *q}
	*q = certificates{}
	for _, b := range gs.builds.underWay() {
		if gs.of(b.ID) == nil {
			o.Builds = append(o.Builds, b.ID)
		}
	}
	slices.SortFunc(o.Builds, wire.Compare32)
	gs.groups = append(gs.groups, o)
	gs.edit()
}

// release takes a build from its old group, if it has one.
func (gs *oldGroups) release(id ID) {
	if o := gs.of(id); o != nil {
		o.Builds = slices.DeleteFunc(o.Builds, func(x ID) bool { return x == id })
		gs.edit()
	}
}

// queue is where the builds of a group wait for their certificates. nil is the present group.
func (gs *oldGroups) queue(o *oldGroup) *certificates {
	if o == nil || o.Lost {
		return gs.evidence.queue()
	}
	return &o.certificates
}

// uncertified is how many settled builds wait for the certificate of an old group.
func (gs *oldGroups) uncertified() (n int) {
	for _, o := range gs.groups {
		n += o.uncertified()
	}
	return n
}

// answered notes that a group has done something that was asked of it. nil is the present group.
func (gs *oldGroups) answered(o *oldGroup) {
	if o != nil {
		o.Deadline = 0
		gs.edit()
	}
}

// watch forgets the groups whose builds are all certified. Each other group has a deadline while a
// certificate or something else is asked of it.
func (gs *oldGroups) watch(asked map[*oldGroup]bool) {
	for _, o := range gs.groups {
		deadline, certifying := o.Deadline, o.Certifying
		switch o.certifyNext(); {
		case !asked[o] && o.Certifying == 0:
			o.Deadline = 0
		case o.Deadline == 0:
			o.Deadline = gs.now + lostMillis
		}
		if o.Deadline != deadline || o.Certifying != certifying {
			gs.edit()
		}
	}
	// The entry that emptied a group has marked the record.
	gs.groups = slices.DeleteFunc(gs.groups, func(o *oldGroup) bool { return len(o.Builds)+o.uncertified() == 0 })
}

// lose gives a group up. The present group certifies in its place.
func (gs *oldGroups) lose(o *oldGroup) {
	gs.evidence.queue().add(o.Waiting...)
	o.certificates, o.Deadline, o.Lost = certificates{}, 0, true
	gs.lost = append(gs.lost[max(0, len(gs.lost)+1-maxFormerKeys):], o.Keys.Group.Key)
	gs.edit()
}

// wasLost says that a key's group was given up.
func (gs *oldGroups) wasLost(key beacon.GroupKey) bool { return slices.Contains(gs.lost, key) }

// nextDeadline is the farm time at which a group counts as lost.
func (gs *oldGroups) nextDeadline() (at int64, ok bool) {
	for _, o := range gs.groups {
		if o.Deadline > 0 && (!ok || o.Deadline < at) {
			at, ok = o.Deadline, true
		}
	}
	return at, ok
}
