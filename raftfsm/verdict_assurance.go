package raftfsm

import (
	"gavel/internal/assurance"
	"gavel/raftfsm/build"
)

// Meets returns nil if a build's result is still valid, and was checked as well as o requires. The build need not be in
// the farm state any more.
//
// A result is not valid if a challenge has withdrawn it, or if it is too old for the state to tell. Its pool must still
// use the same sandbox behaviour. If the build used no image, the pool must also still have a worker with the same
// tools.
//
// If o requires verification, Meets also refuses a result whose validators were drawn from too few workers. Unless
// o.Unchosen is set, it accepts such a result if the pool still has too few, because building again would not help.
func (s *State) Meets(b *build.Build, o assurance.Order) error { return s.MeetsRow(b, -1, o) }

// MeetsRow makes the check of Meets for one action (row) of a shift, which is a build of many short actions. Row -1
// checks the whole result.
func (s *State) MeetsRow(b *build.Build, row int, o assurance.Order) error {
	o.Unchosen = o.Unchosen || s.wantsAnotherDraw(b, row, o)
	return s.meets(b, row, o)
}

// wantsAnotherDraw reports whether b should be built again because its validators were drawn from too few workers. It
// is false if the requirement o asks for no verification. It is also false if the pool still has too few workers,
// because the same ones would only build the action again.
func (s *State) wantsAnotherDraw(b *build.Build, row int, o assurance.Order) bool {
	if o.Validators == 0 && o.Confirmations == 0 || !b.AssuranceIn(&s.genesis.Params, row).Narrowed() {
		return false
	}
	pool, ok := s.markets.pool(b.Terms.Pool)
	return !ok || !b.NarrowedAgain(s.readOnlyEnv(pool))
}

// meets returns nil if the result of one action of build b is still valid, and was checked as well as o requires. The
// argument `row` is the action's index, or -1 for the whole result. MeetsRow may also refuse a result whose validators
// were drawn from too few workers. meets does so only if o itself demands it.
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
