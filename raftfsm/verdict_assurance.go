package raftfsm

import (
	"gavel/internal/assurance"
	"gavel/raftfsm/build"
)

// Meets returns nil if a build's result has the assurance that o requires and is still valid. A result is
// valid if it was not withdrawn, and the build's pool still has its sandbox profile and a worker with its tools. The build
// need not be in the farm state any more. If o wants verification, a narrowed draw must not be worse than a new one.
func (s *State) Meets(b *build.Build, o assurance.Order) error { return s.MeetsRow(b, -1, o) }

// MeetsRow is Meets for one row of a shift. Row -1 stands for the whole result.
func (s *State) MeetsRow(b *build.Build, row int, o assurance.Order) error {
	o.Unchosen = o.Unchosen || s.wantsAnotherDraw(b, row, o)
	return s.meets(b, row, o)
}

// wantsAnotherDraw reports whether an order that wants verification is better served by a new build, because the draw of b was
// narrowed. A pool that would narrow the new draw too keeps its cache: the same few workers would only build the action again.
func (s *State) wantsAnotherDraw(b *build.Build, row int, o assurance.Order) bool {
	if o.Validators == 0 && o.Confirmations == 0 || !b.AssuranceIn(&s.genesis.Params, row).Narrowed() {
		return false
	}
	pool, ok := s.markets.pool(b.Terms.Pool)
	return !ok || !b.NarrowedAgain(s.reading(pool))
}

// meets is MeetsRow for exactly the order o.
func (s *State) meets(b *build.Build, row int, o assurance.Order) error {
	a := b.AssuranceIn(&s.genesis.Params, row)
	_, a.Withdrawn = s.withdrawals.withdrawalOf(b.ID)
	if b.State == build.Settled && !s.KnowsWithdrawalsSince(b.SettledAt) {
		a.Withdrawn = true // the result may have been withdrawn so long ago that the state no longer lists it
	}
	if s.otherProfile(b) {
		return assurance.ErrProfile
	}
	if pool, ok := s.markets.pool(b.Terms.Pool); ok && a.Image == "" {
		o.Tools = pool.Tools(s.participants.everyWorker(), s.Suspended)
	}
	return a.Meets(o)
}

// KnowsWithdrawalsSince reports whether the state lists every withdrawal since a farm time.
func (s *State) KnowsWithdrawalsSince(farmMillis int64) bool {
	return s.withdrawals.completeSince(farmMillis)
}
