package raftfsm

import (
	"cmp"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// Architecture returns the architecture of a pool, such as "linux/amd64". That is the one in the pool's class, or else
// the one of most of its independent parties (domains). A tie goes to the first name in the alphabet. The result is ""
// if the pool has no worker, and before build.RuleArchitectures.
func (s *State) Architecture(pool *build.Pool) string {
	if !s.Rules().Has(build.RuleArchitectures) {
		return ""
	}
	if named := build.ArchitectureOf(pool.Class); named != "" {
		return named
	}
	only := ""
	for _, w := range s.participants.everyWorker() { // nearly all pools have one architecture, and need no count
		switch own := s.architectureIn(pool, w); {
		case only == "":
			only = own
		case own != "" && own != only:
			domains := s.domainsByArchitecture(pool)
			return slices.MaxFunc(wire.SortedKeys(domains, cmp.Compare[string]), func(a, b string) int { return domains[a] - domains[b] })
		}
	}
	return only
}

// architectureIn returns a worker's architecture, or "" if the worker does not count for the pool. Stopped and drained
// workers count, so that an upgrade of the machines does not change their pool's architecture. Removed workers do not.
func (s *State) architectureIn(pool *build.Pool, w *build.Worker) string {
	if !w.In(pool) {
		return ""
	}
	if w.Draining {
		if p := s.attendance.presenceOf(w.ID); p.Expired || p.Drains && len(w.Platforms) == 0 || s.keyrings.revoked(w.ID) {
			return ""
		}
	}
	return build.ArchitectureOf(w.Class)
}

func (s *State) domainsByArchitecture(pool *build.Pool) map[string]int {
	domains, counted := map[string]int{}, map[[2]string]bool{}
	for _, w := range s.participants.everyWorker() {
		if pair := [2]string{s.architectureIn(pool, w), w.DomainIn(pool)}; pair[0] != "" && !counted[pair] {
			counted[pair] = true
			domains[pair[0]]++
		}
	}
	return domains
}

// checkArchitecture refuses a new worker if its pool has another architecture, and enough parties of that architecture
// for a build. So later workers cannot outvote a pool that works, and one early worker cannot keep the others out.
func (s *State) checkArchitecture(m *build.Register) build.Outcome {
	pool, ok := s.markets.pool(m.Pool)
	if !ok {
		return build.Outcome{}
	}
	own, has := build.ArchitectureOf(m.Class), s.Architecture(pool)
	if own == "" || has == "" || own == has || s.domainsByArchitecture(pool)[has] < pool.LeastDomains(1) {
		return build.Outcome{}
	}
	command, name := pool.AdviseOwnPool(own)
	return build.Refuse(build.CodeNotAllowed, "this worker is %s, but pool %q is for %s. The admin makes a pool for it with: %s. The worker then needs an invitation with --pool %s",
		own, pool.Name, has, command, name)
}

// validKind reports whether a build's terms may name a kind, which must not be empty.
func (s *State) validKind(kind string) bool {
	architecture, assigned := build.SplitKind(kind)
	if architecture == "" || !s.Rules().Has(build.RuleArchitectures) {
		return ValidName(kind)
	}
	return kind == architecture || ValidName(assigned)
}
