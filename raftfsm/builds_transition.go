package raftfsm

import (
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// onBuild calls transition, a function that changes the build with the given id, and then updates the
// indexes.
func (s *State) onBuild(id ID, transition func(*build.Env, *build.Build) build.Outcome) build.Outcome {
	b, ok := s.builds.build(id)
	if !ok {
		return build.Refuse(build.CodeUnknownBuild, "the farm has no such build, or the build settled long ago")
	}
	e, done := s.envOf(b)
	out := transition(e, b)
	if out.Code == build.Done {
		s.changed(b)
	}
	done()
	return out
}

// onMarket calls transition, a function that changes the market of the named pool.
func (s *State) onMarket(name string, transition func(*build.Env, *build.Market) build.Outcome) build.Outcome {
	pool, ok := s.markets.pool(name)
	if !ok {
		return build.Refuse(build.CodeRefused, "there is no pool %q (gavel pool list shows the pools)", name)
	}
	e, done := s.env(pool)
	out := transition(e, e.Market)
	if out.Code == build.Done {
		e.Touch()
	}
	done()
	return out
}

// changed updates the indexes after b has changed. If b has settled, it also queues b's transcript for the
// transparency log.
func (s *State) changed(b *build.Build) {
	if !s.builds.changed(b) {
		return
	}
	t := s.transcript(b)
	s.evidence.addSettled(t, s.oldGroups.queue(s.oldGroups.groupOf(b.ID)))
	s.oldGroups.release(b.ID)
	s.jobs.recordSettled(b)
	s.orders.recordSettled(b)
	s.penalise(b)
	if b.Verdict == build.Refuted {
		s.withdraw(b, t.Digest)
	}
	s.builds.dropLists(b)
}

// transcript returns the record of a build that has just settled. The record has all data needed to judge
// the build again.
func (s *State) transcript(b *build.Build) TranscriptOf {
	_, roster := s.RosterOf(b.ID)
	t := build.Transcript{
		Cluster: s.cluster, Simulated: s.genesis.Simulated, GroupKey: s.groupKey(s.oldGroups.groupOf(b.ID)), WallMillis: s.wall,
		Params: s.genesis.Params, Pool: *s.PoolOf(b), Coordinators: roster, Build: *b,
	}
	for _, id := range b.Named() {
		t.Parties = append(t.Parties, s.participants.party(id))
	}
	raw := wire.Append(make([]byte, 0, 4096+64*(len(b.Eligible)+len(b.Names))), &t) // most transcripts fit; growing would copy
	return TranscriptOf{b.ID, build.TranscriptDigest(raw), raw}
}

// envOf returns the build.Env through which a change of build b reads and modifies the farm state. The Env has the
// coordinators and the fees that apply to b, which may differ from the farm's current ones. Call `done` after the
// change, to update the indexes of the builds that it has modified.
func (s *State) envOf(b *build.Build) (e *build.Env, done func()) {
	pool := s.PoolOf(b)
	e, done = s.env(pool)
	_, e.Coordinators = s.RosterOf(b.ID)
	e.Params, e.Prices = s.genesis.Params.For(pool, &b.Terms), b.Prices
	e.Owe = func(worker ID, amount escrow.Credits) { s.participants.oweFor(b.ID, worker, amount) }
	return e, done
}

// env returns the build.Env through which a state transition in pool reads and changes the farm state.
// Call `done` after the transition, to update the indexes of any builds that the transition fetched with
// Env.Build.
func (s *State) env(pool *build.Pool) (e *build.Env, done func()) {
	k, _ := s.markets.market(pool.Name)
	var others []*build.Build // builds that the transition may have changed, without duplicates
	known := map[ID]bool{}
	e = &build.Env{
		Cluster: s.cluster, Rules: s.rules.stored(), LeaseMillis: s.rules.lease(), Now: s.now, Params: s.genesis.Params.In(pool), Pool: pool, Ledger: s.ledger,
		Treasury: s.treasury, Coordinators: s.membership.currentMembers(), Market: k,
		Prices: s.markets.changesOf(pool.Name).Prices, Farm: &s.genesis.Params, PoolOf: s.PoolOf,
		Profile: s.poolProfile(pool.Name).Profile, Sandbox: s.profiles.sandbox,
		Touch:     func() { s.touch(kindMarket, k.ID) },
		TouchPart: func(part build.Part, name ID) { s.touchPart(k.ID, part, name) },
		Peek:      s.participants.peek,
		Worker: func(id ID) *build.Worker {
			w := s.participants.peek(id)
			if w != nil {
				s.touch(kindWorker, id)
			}
			return w
		},
		Workers:    func() []*build.Worker { return s.participants.workersOfPool(pool) },
		ByDomain:   func() []*build.Worker { return s.participants.workersOfPoolByDomain(pool) },
		Operator:   s.participants.operatorOf,
		Unbonding:  s.participants.unbondingStake,
		PayingOut:  s.books.payingOut,
		Owe:        s.participants.owe,
		Owed:       s.participants.owed,
		Accepts:    s.participants.stakeLimitOf,
		StatedRate: s.participants.rateOf,
		Kind:       s.participants.kindLookup(),
		Suspended:  s.participants.suspended, Gone: s.attendance.hasLeft,
		Architecture: s.Architecture,
		Sickness:     s.attendance.sickness,
		Outlook:      s.attendance.outlook(pool, s.Rules(), s.invitationValid),
		Defer:        s.builds.nextDeferralDeadline,
		Sold:         func(x build.Sale) { s.markets.recordSale(pool.Name, x) },
		Sales:        func() []build.Sale { return s.markets.salesOfSharingPools(pool) },
		Reserved:     s.markets.leasedWorkers,
		Waiting:      func() []*build.Build { return slices.Clone(s.builds.waiting(pool.Name)) },
		Committed:    func() []*build.Build { return slices.Clone(s.builds.committed(pool.Name)) },
		BuildsOf: func(worker ID) []*build.Build { // the agenda lacks the changes of this transition
			unchanged := slices.DeleteFunc(slices.Clone(s.builds.agendaOf(worker)), func(b *build.Build) bool { return known[b.ID] })
			return append(unchanged, others...)
		},
		Build: func(id ID) *build.Build {
			b := s.builds.liveBuild(id)
			if b != nil && !known[id] {
				known[id] = true
				others = append(others, b)
			}
			return b
		},
	}
	return e, func() {
		for _, b := range others {
			s.changed(b)
		}
	}
}

// readOnlyEnv returns an Env for read-only queries.
func (s *State) readOnlyEnv(pool *build.Pool) *build.Env {
	e, _ := s.env(pool)
	e.Worker = s.participants.peek
	e.Touch, e.TouchPart = func() {}, func(build.Part, ID) {}
	return e
}
