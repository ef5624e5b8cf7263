package raftfsm

import (
	"slices"

	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// These constants limit the former coordinator groups that still serve builds after their key was replaced.
const (
	// maxOldGroups is the maximum number of former coordinator groups that still serve builds. At the limit, no new
	// handover of the group key can start. Builds are never delayed by this limit.
	maxOldGroups = 16
	// lostMillis is how long a former coordinator group may fail to perform any of its duties before it is marked as lost.
	// A coordinator restarts in a small fraction of this time.
	lostMillis = 60_000
)

// oldGroup is a group of coordinators whose key was replaced. It still serves the builds that began under that key.
type oldGroup struct {
	Keys   KeyGeneration
	Roster uint64
	Builds []ID // the group's unsettled builds, sorted
	certificates
	Deadline int64 // when the group counts as lost; 0 while the group has no duties
	Lost     bool  // the group stopped answering and gets no more duties; its remaining builds have verdicts
}

// Code encodes or decodes the value in its canonical form.
func (o *oldGroup) Code(c *wire.Coder) {
	o.Keys.Code(c)
	c.U64(&o.Roster)
	wire.List(c, &o.Builds, MaxUnderWay, (*wire.Coder).Bytes32)
	o.certificates.Code(c)
	c.I64(&o.Deadline)
	c.Bool(&o.Lost)
}

// oldGroups holds the former coordinator groups, so that builds can finish under the key and roster that they began
// with. It is used since build.RulesOperated. A build that is in no old group belongs to the current group.
type oldGroups struct {
	*basis
	builds   *builds
	evidence *evidence

	groups []*oldGroup       // oldest first
	lost   []beacon.GroupKey // keys of the most recently lost groups, whose builds a later group had to certify
}

// Code encodes or decodes the value in its canonical form.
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

func (gs *oldGroups) rebuild() { gs.markChanged() }

// markChanged marks the record of the old groups as changed, so that the state hash is updated.
func (gs *oldGroups) markChanged() { gs.touch(kindOldGroups, ID{}) }

// all returns the old groups, oldest first. A caller that changes a group must call markChanged.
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
	gs.markChanged()
}

// release removes a build from its old group, if it has one.
func (gs *oldGroups) release(id ID) {
	if o := gs.groupOf(id); o != nil {
		o.Builds = slices.DeleteFunc(o.Builds, func(x ID) bool { return x == id })
		gs.markChanged()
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

// recordResponse clears the deadline of an old coordinator group, because the group has performed a duty. It does nothing for
// a nil o, which means the current group.
func (gs *oldGroups) recordResponse(o *oldGroup) {
	if o != nil {
		o.Deadline = 0
		gs.markChanged()
	}
}

// updateDeadlines removes the groups whose builds are all certified. It gives each remaining group a deadline while
// the group has a duty, such as signing a certificate.
func (gs *oldGroups) updateDeadlines(asked map[*oldGroup]bool) {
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
			gs.markChanged()
		}
	}
	// No call to edit is needed here: the change that emptied a group has already marked the record.
	gs.groups = slices.DeleteFunc(gs.groups, func(o *oldGroup) bool { return len(o.Builds)+o.uncertified() == 0 })
}

// markLost marks a group as lost. The current group then certifies the lost group's builds.
func (gs *oldGroups) markLost(o *oldGroup) {
	gs.evidence.queue().add(o.Waiting...)
	o.certificates, o.Deadline, o.Lost = certificates{}, 0, true
	gs.lost = append(gs.lost[max(0, len(gs.lost)+1-maxFormerKeys):], o.Keys.Group.Key)
	gs.markChanged()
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

// After a handover, the old group of coordinators still signs for the builds that began under its key.
// The functions below decide which group is responsible for each build and each signature. A nil *oldGroup stands
// for the current group.

// signer returns the group of coordinators that must make the signature requested by d. A nil result means the current
// group. Any other result is a former group, whose key has been replaced.
//
// A build's random draws and its certificate are signed by the group that was current when the build began. This also
// holds for a draw that several builds of a batch pool share. The current group signs everything else, and the
// certificates of a former group that was marked as lost.
func (s *State) signer(d Demand) *oldGroup {
	if len(s.oldGroups.all()) == 0 {
		return nil
	}
	switch d.Purpose {
	case build.PurposeCertificate:
		for _, o := range s.oldGroups.all() {
			if asked, ok := o.certificateDemand(); ok && asked == d {
				return o
			}
		}
	case build.PurposeSeal:
		pool, _ := s.markets.poolOf(d.Build)
		for _, b := range s.builds.committed(pool) {
			if b.Seal == d.Round {
				return s.oldGroups.groupOf(b.ID)
			}
		}
	}
	return s.oldGroups.groupOf(d.Build)
}

// groupKey returns the key of an old coordinator group, or the current group key if o is nil.
func (s *State) groupKey(o *oldGroup) beacon.GroupKey {
	if o == nil {
		return s.groupKeys.key()
	}
	return o.Keys.Group.Key
}

// sealable returns the committed builds of a batch pool that the next shared draw of validators (a "seal") may cover.
// One coordinator group signs that draw, so the builds must belong to the same group as the oldest committed build.
func (s *State) sealable(pool string) []*build.Build {
	committed := s.builds.committed(pool)
	if len(committed) == 0 || len(s.oldGroups.all()) == 0 {
		return committed
	}
	group := s.oldGroups.groupOf(committed[0].ID)
	return slices.DeleteFunc(slices.Clone(committed), func(b *build.Build) bool { return s.oldGroups.groupOf(b.ID) != group })
}

// watchOldGroups updates the deadlines by which former coordinator groups must provide the signatures and decrypted
// results that builds wait for. It also forgets the removed coordinators that no build needs any more. It runs after
// each entry is applied.
func (s *State) watchOldGroups() {
	if len(s.oldGroups.all()) == 0 {
		return
	}
	asked := map[*oldGroup]bool{}
	for _, d := range s.Demands() {
		asked[s.signer(d)] = true
	}
	for _, d := range s.Openings() {
		asked[s.oldGroups.groupOf(d.Build)] = true
	}
	s.oldGroups.updateDeadlines(asked)
	s.membership.drop(func(m Member) bool {
		return m.Standing == StandingLeaving && !slices.ContainsFunc(s.oldGroups.all(), func(o *oldGroup) bool {
			return !o.Lost && shareIndex(s.membership.at(o.Roster), m.ID) != 0
		})
	})
}

// expireOldGroups marks the groups that have stopped answering as lost.
func (s *State) expireOldGroups() {
	for _, o := range s.oldGroups.all() {
		if o.Deadline != 0 && o.Deadline <= s.now {
			s.abandonGroup(o)
		}
	}
}

// abandonGroup marks an old group as lost, so the farm no longer waits for it. The group's builds that have no
// verdict end at no cost to anybody. Builds that have a verdict continue, because the current roster can
// finish them.
func (s *State) abandonGroup(o *oldGroup) {
	s.oldGroups.markLost(o)
	for _, id := range slices.Clone(o.Builds) {
		if s.builds.liveBuild(id).Verdict != 0 {
			continue
		}
		s.oldGroups.release(id)
		s.onBuild(id, func(e *build.Env, b *build.Build) build.Outcome {
			b.Strand(e)
			return build.Outcome{}
		})
	}
}

// recordOpeningResponse notes that the coordinators in charge of build b are still alive, if `out` says that their
// command was accepted. The command is a TypeOpening or TypeMismatch, in which they report on a worker's decrypted
// result. It returns `out` unchanged.
func (s *State) recordOpeningResponse(b *build.Build, out build.Outcome) build.Outcome {
	if out.Code == build.Done {
		s.oldGroups.recordResponse(s.oldGroups.groupOf(b.ID))
	}
	return out
}

// checkCertificate verifies the certificate of a build that began under the group key `key`. If that group
// was marked as lost, a later group may have signed in its place, so the later keys are tried too.
func (s *State) checkCertificate(key beacon.GroupKey, msg []byte, sig beacon.Signature) (err error) {
	if !s.oldGroups.wasLost(key) {
		return s.verify.beacon(key, msg, sig)
	}
	verify := s.verify
	if d, ok := verify.(*deferred); ok {
		verify = d.cryptography // check now: a deferred check would accept the first key tried, and Prove would report a forgery if another key had signed
	}
	for _, k := range s.groupKeys.since(key) {
		if err = verify.beacon(k, msg, sig); err == nil {
			break
		}
	}
	return err
}
