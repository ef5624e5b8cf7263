package raftfsm

import (
	"slices"

	"gavel/raftfsm/beacon"
	"gavel/raftfsm/wire"
)

// These constants limit replaced groups.
const (
	// maxOldGroups is the maximum number of replaced groups that still have builds. At the limit, no new
	// handover can start. Builds are never delayed by this limit.
	maxOldGroups = 16
	// lostMillis is how long a replaced group may leave all its duties unanswered before it counts as lost. A
	// coordinator restarts in a small fraction of this time.
	lostMillis = 60_000
)

// oldGroup is a group that was replaced and still serves the builds that began under its key.
type oldGroup struct {
	Keys   KeyGeneration
	Roster uint64
	Builds []ID // the group's unsettled builds, sorted
	certificates
	Deadline int64 // when the group counts as lost; 0 while the group has no duties
	Lost     bool  // the group stopped answering and gets no more duties; its remaining builds have verdicts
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

// oldGroups lets builds finish under the key and roster that they began with. It is used since
// build.RulesOperated. A build that is in no old group belongs to the current group.
type oldGroups struct {
	*basis
	builds   *builds
	evidence *evidence

	groups []*oldGroup       // oldest first
	lost   []beacon.GroupKey // keys of the most recently lost groups, whose builds a later group had to certify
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

// all returns the groups, oldest first. A caller that changes a group must call edit.
func (gs *oldGroups) all() []*oldGroup { return gs.groups }

// full reports whether the number of old groups has reached maxOldGroups.
func (gs *oldGroups) full() bool { return len(gs.groups) >= maxOldGroups }

// groupOf returns the old group of a live build, or nil if the build belongs to the current group.
func (gs *oldGroups) groupOf(id ID) *oldGroup {
	for _, o := range gs.groups {
		if _, ok := slices.BinarySearchFunc(o.Builds, id, wire.Compare32); ok {
			return o
		}
	}
	return nil
}

// retire turns the current group into an old group. That group keeps the builds that have begun
// and those that wait for their certificate. Builds that are only queued pass to the new group.
func (gs *oldGroups) retire(keys *KeyGeneration, roster uint64) {
	q := gs.evidence.queue()
	o := &oldGroup{Keys: *keys, Roster: roster, certificates: *q}
	*q = certificates{}
	for _, b := range gs.builds.underWay() {
		if gs.groupOf(b.ID) == nil {
			o.Builds = append(o.Builds, b.ID)
		}
	}
	slices.SortFunc(o.Builds, wire.Compare32)
	gs.groups = append(gs.groups, o)
	gs.edit()
}

// release removes a build from its old group, if it has one.
func (gs *oldGroups) release(id ID) {
	if o := gs.groupOf(id); o != nil {
		o.Builds = slices.DeleteFunc(o.Builds, func(x ID) bool { return x == id })
		gs.edit()
	}
}

// queue returns the queue in which a group's builds wait for their certificates. A nil o means the current group.
func (gs *oldGroups) queue(o *oldGroup) *certificates {
	if o == nil || o.Lost {
		return gs.evidence.queue()
	}
	return &o.certificates
}

// uncertified returns how many settled builds wait for the certificate of an old group.
func (gs *oldGroups) uncertified() (n int) {
	for _, o := range gs.groups {
		n += o.uncertified()
	}
	return n
}

// answered records that a group has carried out a duty. A nil o means the current group.
func (gs *oldGroups) answered(o *oldGroup) {
	if o != nil {
		o.Deadline = 0
		gs.edit()
	}
}

// watch removes the groups whose builds are all certified. It gives each remaining group a deadline while
// the group has a duty, such as signing a certificate.
func (gs *oldGroups) watch(asked map[*oldGroup]bool) {
	for _, o := range gs.groups {
		deadline, certifying := o.Deadline, o.Certifying
		o.certifyNext()
		switch {
		case !asked[o] && o.Certifying == 0:
			o.Deadline = 0
		case o.Deadline == 0:
			o.Deadline = gs.now + lostMillis
		}
		if o.Deadline != deadline || o.Certifying != certifying {
			gs.edit()
		}
	}
	// No call to edit is needed here: the change that emptied a group has already marked the record.
	gs.groups = slices.DeleteFunc(gs.groups, func(o *oldGroup) bool { return len(o.Builds)+o.uncertified() == 0 })
}

// lose marks a group as lost. The current group then certifies the lost group's builds.
func (gs *oldGroups) lose(o *oldGroup) {
	gs.evidence.queue().add(o.Waiting...)
	o.certificates, o.Deadline, o.Lost = certificates{}, 0, true
	gs.lost = append(gs.lost[max(0, len(gs.lost)+1-maxFormerKeys):], o.Keys.Group.Key)
	gs.edit()
}

// wasLost reports whether the group with this key was marked as lost.
func (gs *oldGroups) wasLost(key beacon.GroupKey) bool { return slices.Contains(gs.lost, key) }

// nextDeadline returns the farm time at which the next group counts as lost.
func (gs *oldGroups) nextDeadline() (at int64, ok bool) {
	for _, o := range gs.groups {
		if o.Deadline > 0 && (!ok || o.Deadline < at) {
			at, ok = o.Deadline, true
		}
	}
	return at, ok
}
