package raftfsm

import (
	"gavel/internal/assurance"
	"gavel/raftfsm/build"
)

// Meets returns nil if a build's result was checked as well as o requires, and is still valid. A result is valid if it
// was not withdrawn, and the build's pool still has the same sandbox profile and a worker with the same tools. The
// build need not be in the farm state any more. If o requires verification, a result whose validators were drawn from
// too few workers (a narrowed draw) passes only if a new draw would be narrowed too.
func (s *State) Meets(b *build.Build, o assurance.Order) error { return s.MeetsRow(b, -1, o) }

// MeetsRow makes the check of Meets for one action (row) of a shift, which is a build of many short actions. Row -1
// checks the whole result.
func (s *State) MeetsRow(b *build.Build, row int, o assurance.Order) error {
	o.Unchosen = o.Unchosen || s.wantsAnotherDraw(b, row, o)
	return s.meets(b, row, o)
}

// wantsAnotherDraw reports whether b should be built again, because o requires verification and b's validators were
// drawn from too few workers (a narrowed draw). It returns false if a new draw in the pool would be narrowed too,
// because the same few workers would only build the action again.
func (s *State) wantsAnotherDraw(b *build.Build, row int, o assurance.Order) bool {
	if o.Validators == 0 && o.Confirmations == 0 || !b.AssuranceIn(&s.genesis.Params, row).Narrowed() {
		return false
	}
	pool, ok := s.markets.pool(b.Terms.Pool)
	return !ok || !b.NarrowedAgain(s.readOnlyEnv(pool))
}

// meets returns nil if a row of b's result is still valid and meets the requirements o. Unlike MeetsRow, it adds no
// requirement about a narrowed draw to o.
func (s *State) meets(b *build.Build, row int, o assurance.Order) error {
	a := b.AssuranceIn(&s.genesis.Params, row)
	_, a.Withdrawn = s.withdrawals.withdrawalOf(b.ID)
	if b.State == build.Settled && !s.KnowsWithdrawalsSince(b.SettledAt) {
		a.Withdrawn = true // the result may have been withdrawn so long ago that the state no longer lists it
	}
	if s.hasOtherProfile(b) {
		return assurance.ErrProfile
	}
	if pool, ok := s.markets.pool(b.Terms.Pool); ok && a.Image == "" {
		o.Tools = pool.Tools(s.participants.everyWorker(), s.Suspended)
	}
	return a.Meets(o)
}

// KnowsWithdrawalsSince reports whether the state still lists every result that was withdrawn since the given farm
// time.
func (s *State) KnowsWithdrawalsSince(farmMillis int64) bool {
	return s.withdrawals.completeSince(farmMillis)
}
