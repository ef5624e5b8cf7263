package raftfsm

import (
	"slices"
	"strings"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// firstWorkersMillis is how long a pool waits for its other workers to report their sandbox profiles, after the first
// worker has done so. All workers report within seconds of a switch of rules, unless their release is too old.
const firstWorkersMillis = 30_000

// profiles holds the sandbox profiles that each worker has reported, and the profile of each pool. It is used under
// build.RuleOneProfile.
type profiles struct {
	*basis
	stated map[ID]*build.Sandbox // by worker
	chosen map[ID]*poolProfile   // by market; a pool without a record has its initial profile
}

// poolProfile is a pool's sandbox profile.
type poolProfile struct {
	build.Profile
	Fixed              bool  // only the admin can change it
	FirstAt, ChangedAt int64 // farm times of the record's making, and of the last change of Profile (0 for none)
}

// Code encodes or decodes the value in its canonical form.
func (p *poolProfile) Code(c *wire.Coder) {
	p.Profile.Code(c)
	c.Bool(&p.Fixed)
	c.I64(&p.FirstAt)
	c.I64(&p.ChangedAt)
}

func (ps *profiles) sandbox(worker ID) build.Sandbox {
	if s := ps.stated[worker]; s != nil {
		return *s
	}
	return build.Sandbox{}
}

func (ps *profiles) state(worker ID, s build.Sandbox) {
	delete(ps.stated, worker)
	if len(s.Profiles) > 0 {
		ps.stated[worker] = &s
	}
	ps.touch(kindSandbox, worker)
}

// of returns a pool's record. A pool without a record has an open profile with the number `initial`.
func (ps *profiles) of(market ID, initial uint32) poolProfile {
	if p := ps.chosen[market]; p != nil {
		return *p
	}
	return poolProfile{Profile: build.Profile{Number: initial}, FirstAt: ps.now}
}

// choose replaces a pool's record p by one with the profile `to`.
func (ps *profiles) choose(market ID, p poolProfile, to build.Profile, fixed bool) {
	if p.Profile != to {
		p.ChangedAt = ps.now
	}
	p.Profile, p.Fixed = to, fixed
	ps.chosen[market] = &p
	ps.touch(kindProfile, market)
}

func (ps *profiles) record(k recordKey) wire.Record {
	if k.kind == kindSandbox {
		return recordIn(ps.stated, k.id)
	}
	return recordIn(ps.chosen, k.id)
}

func (ps *profiles) codeAll(c *wire.Coder) {
	wire.SortedMap(c, &ps.stated, MaxAccounts, wire.Compare32, (*wire.Coder).Bytes32, codePointer[build.Sandbox])
	wire.SortedMap(c, &ps.chosen, MaxPools, wire.Compare32, (*wire.Coder).Bytes32, codePointer[poolProfile])
}

func (ps *profiles) rebuild() {
	for id := range ps.stated { // touch only adds to a set, so the order does not matter
		ps.touch(kindSandbox, id)
	}
	for id := range ps.chosen {
		ps.touch(kindProfile, id)
	}
}

// Sandbox returns the description that a worker has reported of its sandbox, such as the profiles that it supports.
func (s *State) Sandbox(worker ID) build.Sandbox { return s.profiles.sandbox(worker) }

// Profile returns the sandbox profile for a pool's new builds. The profile is zero under older rules. While fixed is
// false, the profile may still change to suit the pool's first workers.
func (s *State) Profile(pool string) (p build.Profile, fixed bool) {
	x := s.poolProfile(pool)
	return x.Profile, x.Fixed
}

func (s *State) poolProfile(pool string) poolProfile {
	if k, ok := s.markets.market(pool); ok && s.Rules().Has(build.RuleOneProfile) {
		return s.profiles.of(k.ID, s.initialProfileNumber(pool))
	}
	return poolProfile{}
}

// initialProfileNumber returns the number of the sandbox profile with which a pool starts. Under number 2 a command's
// result does not depend on its machine's size. A pool with prices needs that, because it slashes a differing result.
func (s *State) initialProfileNumber(name string) uint32 {
	if pool, _ := s.markets.originalPool(name); pool.Lane != build.LaneHouse && s.Rules().Has(build.RuleSecondProfile) {
		return 2
	}
	return 1
}

// keepProfilesAtSwitch records the sandbox profile of each pool with prices, if the farm is about to get
// build.RuleSecondProfile. A pool without a record would otherwise count as new, and change to number 2.
func (s *State) keepProfilesAtSwitch(to build.Rules) {
	if s.Rules().Has(build.RuleSecondProfile) || !to.Has(build.RuleSecondProfile) {
		return
	}
	for _, pool := range s.markets.all() {
		if pool.Lane != build.LaneHouse {
			k, _ := s.markets.market(pool.Name)
			p := s.profiles.of(k.ID, 1)
			s.profiles.choose(k.ID, p, p.Profile, p.Fixed)
		}
	}
}

// activeWorkers returns the workers of a pool that accept work.
func (s *State) activeWorkers(pool *build.Pool) []*build.Worker {
	return slices.DeleteFunc(s.participants.workersOfPool(pool), func(w *build.Worker) bool { return w.Absent || w.Draining || len(w.Platforms) == 0 })
}

// workersWithoutProfile returns the names of the pool's active workers that would lose work under sandbox profile p. domainsLeft is
// the number of independent parties (domains) that own the other active workers.
func (s *State) workersWithoutProfile(pool *build.Pool, p build.Profile) (names []string, domainsLeft int) {
	left := map[string]bool{}
	for _, w := range s.activeWorkers(pool) {
		if s.Sandbox(w.ID).GivesAll(p, w.Platforms, pool.Lane) {
			left[w.DomainIn(pool)] = true
		} else {
			names = append(names, w.Name)
		}
	}
	return names, len(left)
}

// widelySupported reports whether sandbox profile p is supported by enough independent parties (domains) for one build, and
// by more than half of the pool's parties. Without the second condition, a few workers that report their profile first
// could keep the pool for themselves.
func (s *State) widelySupported(pool *build.Pool, p build.Profile) bool {
	_, givers := s.workersWithoutProfile(pool, p)
	_, all := s.workersWithoutProfile(pool, build.Profile{})
	return givers >= pool.LeastDomains(1) && 2*givers > all
}

// ProfileOpen reports whether a pool's sandbox profile can still change when a new worker registers.
func (s *State) ProfileOpen(pool *build.Pool) bool {
	p := s.poolProfile(pool.Name)
	if p.Fixed || p.Number == 0 {
		return false
	}
	return !s.widelySupported(pool, p.Profile) || !slices.ContainsFunc(s.activeWorkers(pool), func(w *build.Worker) bool { return len(s.Sandbox(w.ID).Profiles) > 0 })
}

// adaptPoolProfiles chooses the sandbox behaviour (the profile) for each pool that has not fixed one yet. It picks the
// profile that excludes the fewest of the pool's workers. Under build.RuleSecondProfile a tie keeps the pool's profile
// number, so an upgrade of the workers does not change that number.
//
// The choice becomes final once widelySupported accepts it and the pool has stopped waiting for its workers to report
// their profiles. That wait ends when all have reported, or after the time firstWorkersMillis. It also ends if the
// argument `newcomer` says that a new worker has arrived, because the farm's clock stands still while the farm is idle.
func (s *State) adaptPoolProfiles(newcomer bool) {
	for _, pool := range s.markets.all() {
		was := s.poolProfile(pool.Name)
		if was.Fixed || was.Number == 0 {
			continue
		}
		workers, stating := s.activeWorkers(pool), 0
		offers := make([]build.Offering, len(workers))
		for i, w := range workers {
			offers[i] = build.Offering{Sandbox: s.Sandbox(w.ID), Platforms: w.Platforms}
			stating += min(1, len(offers[i].Profiles))
		}
		if stating > 0 {
			var preferred uint32
			if s.Rules().Has(build.RuleSecondProfile) {
				preferred = was.Number
			}
			best := build.CommonProfilePreferring(preferred, offers, pool.Lane)
			s.chooseProfile(pool, best, s.widelySupported(pool, best) && (stating == len(workers) || newcomer || s.now >= was.FirstAt+firstWorkersMillis))
		}
	}
}

// chooseProfile sets a pool's sandbox profile. If the old profile was not fixed, the queued builds that have no
// eligible workers yet get the new profile too. Before build.RuleQueueFollowsProfile only the dispatched builds get it.
func (s *State) chooseProfile(pool *build.Pool, p build.Profile, fixed bool) {
	was := s.poolProfile(pool.Name)
	k, _ := s.markets.market(pool.Name)
	s.profiles.choose(k.ID, was, p, fixed)
	if was.Fixed || was.Profile == p {
		return
	}
	builds := slices.Clone(s.builds.underWay())
	if s.Rules().Has(build.RuleQueueFollowsProfile) {
		builds = append(builds, s.builds.waiting(pool.Name)...)
	}
	for _, b := range builds {
		if b.State == build.Queued && b.Terms.Pool == pool.Name && b.Profile.Number != 0 && len(b.Eligible) == 0 && b.Allotted == (ID{}) {
			b.Profile = p
			s.changed(b)
		}
	}
}

// checkProfile refuses a sandbox profile that would leave a pool with too few parties (domains) for a build with two
// validators. If the pool already has too few, it refuses a profile that would leave even fewer, or none.
func (s *State) checkProfile(pool *build.Pool, p build.Profile) build.Outcome {
	names, left := s.workersWithoutProfile(pool, p)
	now, _ := s.Profile(pool.Name)
	if _, has := s.workersWithoutProfile(pool, now); left >= min(has, pool.LeastDomains(2)) && (left > 0 || len(names) == 0) {
		return build.Outcome{}
	}
	slices.Sort(names)
	if len(names) > 8 {
		names = append(names[:8], "…")
	}
	return build.Refuse(build.CodeTooFew, "the sandbox profile %v would leave pool %q only %d %ss, and a build needs %d. These workers do not give it: %s. Upgrade them, run them as root, or drain them first",
		p, pool.Name, left, pool.Domain, pool.LeastDomains(2), strings.Join(names, ", "))
}

// hasOtherProfile reports whether a build ran with a different sandbox behaviour (profile) than its pool uses now. A
// build from older rules has recorded no profile. It counts as matching profile 1, whatever the value of
// Profile.OneUser.
func (s *State) hasOtherProfile(b *build.Build) bool {
	now, _ := s.Profile(b.Terms.Pool)
	if b.Profile.Number == 0 {
		return now.Number > 1
	}
	return !now.Like(b.Profile, b.Terms.Platform)
}
