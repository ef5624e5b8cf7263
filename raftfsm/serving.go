package raftfsm

import (
	"slices"

	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
)

// After a handover, the old group of coordinators still signs for the builds that began under its key.
// This file decides which group is responsible for each build and each signature. A nil *oldGroup stands
// for the current group.

// signer returns the group that must make the signature that d asks for. A build's certificate and draws
// are signed by the group under which the build began. That includes the draw that several builds of a
// batch pool share. The current group signs everything else.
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

// groupKey returns a group's key.
func (s *State) groupKey(o *oldGroup) beacon.GroupKey {
	if o == nil {
		return s.groupKeys.key()
	}
	return o.Keys.Group.Key
}

// In a batch pool, one draw (a "seal") chooses the validators of several committed builds. sealable
// returns the builds that the next such draw may cover. One group signs the draw, so sealable returns only
// the builds that belong to the same group as the oldest committed build.
func (s *State) sealable(pool string) []*build.Build {
	committed := s.builds.committed(pool)
	if len(committed) == 0 || len(s.oldGroups.all()) == 0 {
		return committed
	}
	group := s.oldGroups.groupOf(committed[0].ID)
	return slices.DeleteFunc(slices.Clone(committed), func(b *build.Build) bool { return s.oldGroups.groupOf(b.ID) != group })
}

// watchOldGroups runs after an entry is applied. It updates the deadlines by which old groups must provide
// the signatures and openings that builds wait for. It also forgets the removed coordinators that no build
// needs any more.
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
	s.oldGroups.watch(asked)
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
			s.giveUp(o)
		}
	}
}

// giveUp marks an old group as lost, so the farm no longer waits for it. The group's builds that have no
// verdict end at no cost to anybody. Builds that have a verdict continue, because the current roster can
// finish them.
func (s *State) giveUp(o *oldGroup) {
	s.oldGroups.lose(o)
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

// opened takes the outcome of a TypeOpening or TypeMismatch command for b, and returns it unchanged. If
// the command was accepted, opened records that b's coordinator group is still responding.
func (s *State) opened(b *build.Build, out build.Outcome) build.Outcome {
	if out.Code == build.Done {
		s.oldGroups.answered(s.oldGroups.groupOf(b.ID))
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
