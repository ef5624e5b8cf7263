package raftfsm

import (
	"slices"

	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
)

// This file says which group serves what. A nil *oldGroup stands for the present group.

// signer is the group that must make a signature. A build's draws and its certificate are by the
// build's group, and so is the draw that builds of a batch pool share. All else is by the present one.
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
				return s.oldGroups.of(b.ID)
			}
		}
	}
	return s.oldGroups.of(d.Build)
}

// groupKey is a group's key.
func (s *State) groupKey(o *oldGroup) beacon.GroupKey {
	if o == nil {
		return s.groupKeys.key()
	}
	return o.Keys.Group.Key
}

// sealable returns the committed builds of a batch pool that may share the next draw: those of the
// same group as the oldest.
func (s *State) sealable(pool string) []*build.Build {
	committed := s.builds.committed(pool)
	if len(committed) == 0 || len(s.oldGroups.all()) == 0 {
		return committed
	}
	group := s.oldGroups.of(committed[0].ID)
	return slices.DeleteFunc(slices.Clone(committed), func(b *build.Build) bool { return s.oldGroups.of(b.ID) != group })
}

// watchOldGroups updates the deadlines of old groups after an entry, and forgets the removed
// members that no build needs any more.
func (s *State) watchOldGroups() {
	if len(s.oldGroups.all()) == 0 {
		return
	}
	asked := map[*oldGroup]bool{}
	for _, d := range s.Demands() {
		asked[s.signer(d)] = true
	}
	for _, d := range s.Openings() {
		asked[s.oldGroups.of(d.Build)] = true
	}
	s.oldGroups.watch(asked)
	s.membership.drop(func(m Member) bool {
		return m.Standing == StandingLeaving && !slices.ContainsFunc(s.oldGroups.all(), func(o *oldGroup) bool {
			return !o.Lost && shareIndex(s.membership.at(o.Roster), m.ID) != 0
		})
	})
}

// expireOldGroups gives up the groups that have stopped answering.
func (s *State) expireOldGroups() {
	for _, o := range s.oldGroups.all() {
		if o.Deadline != 0 && o.Deadline <= s.now {
			s.giveUp(o)
		}
	}
}

// giveUp ends a group's builds without a verdict at nobody's cost. The others need only the present
// roster from then on.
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

// opened notes that a build's group has answered, if an opening or a mismatch was taken.
func (s *State) opened(b *build.Build, out build.Outcome) build.Outcome {
	if out.Code == build.Done {
		s.oldGroups.answered(s.oldGroups.of(b.ID))
	}
	return out
}

// checkCertificate verifies a certificate of a build that began under a key. If a group was lost
// since, a later key may have signed.
func (s *State) checkCertificate(key beacon.GroupKey, msg []byte, sig beacon.Signature) (err error) {
	if !s.oldGroups.wasLost(key) {
		return s.verify.beacon(key, msg, sig)
	}
	verify := s.verify
	if d, ok := verify.(*deferred); ok {
		verify = d.cryptography // on credit it would take the first key, and later call the signature forged
	}
	for _, k := range s.groupKeys.since(key) {
		if err = verify.beacon(k, msg, sig); err == nil {
			break
		}
	}
	return err
}
